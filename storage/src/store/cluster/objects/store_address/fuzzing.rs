//! Reads the settings of an object store without making a client, for the fuzz targets.

use super::{StoreAddress, aws_profile, azure};

/// Returns whether a text is valid as the address of a store, as a file of AWS with a default
/// profile, and as a connection string of Azure.
pub fn store_settings(text: &str) -> [bool; 3] {
    [
        StoreAddress::parse(text).is_ok(),
        aws_profile::section(text, "default").is_some(),
        azure::connection(text).is_ok(),
    ]
}
