//! Reads an address and a password file without a connection, for the fuzz targets.

use std::path::Path;

use super::parameters::Parameters;
use super::{CatalogAddress, passfile};

/// Parses the address of a catalog, and returns its password. It reads no variable of the process,
/// and only the `pg_service.conf` in this folder.
pub fn catalog_password(address: &str, folder: &Path) -> Result<Option<Vec<u8>>, String> {
    let variable = |name: &str| (name == "PGSYSCONFDIR").then(|| folder.into());
    let address = CatalogAddress::new(&Parameters::read(address, &variable)?)?;
    Ok(address.config.get_password().map(Vec::from))
}

/// Finds the password for a host, a port, a database and a user in a password file.
pub fn password_in_file(file: &[u8], wanted: [&str; 4]) -> Option<Vec<u8>> {
    passfile::find(file, wanted)
}
