//! Parses what names the catalog and the object store of a cluster: the connection strings, service
//! files and password files of libpq, and the settings of stores. It makes no connection.

use needle_storage::catalog_without_password;
use needle_storage::fuzzing::{catalog_password, password_in_file, store_settings};

use super::same;
use crate::Target;

pub(super) const ADDRESSES: Target = Target {
    name: "addresses",
    read: addresses,
    seeds: || {
        let seeds = [
            "postgres://u:p%40ss@db.example:5433,[::1]/d?sslmode=verify-full&connect_timeout=3",
            "postgresql://u@%2Fsockets/d?password=a&ssl=true&target_session_attrs=read-write",
            r"host=a,b hostaddr=127.0.0.1,::1 port=1,2 user = u password='a \'b' keepalives_idle=5",
            "user=u sslmode=require sslnegotiation=direct ssl_min_protocol_version=TLSv1.3",
            "# a service\n[s]\nhost=db.example\nuser=u\npassword=p\n[t]\nport=1\n",
            "other:*:*:*:a\nh:5432:*:u:b\\:c\\\\\r\n",
            "s3://bucket/prefix?endpoint=http://store.example:9000&region=a&profile=b&c=d",
            "az://container@account.blob.example/prefix?env_prefix=A_",
            "[default] ; a\nregion = b # c\ns3 =\n  endpoint_url = d\n[profile \"e\"]\n",
            "AccountName=a;AccountKey=Yg==;EndpointSuffix=example;DefaultEndpointsProtocol=http",
            "BlobEndpoint=https://a.blob.example;SharedAccessSignature=sv=1",
        ];
        seeds.map(Vec::from).into()
    },
    words: &[
        "://",
        "@",
        "?",
        "&",
        "%00",
        "%",
        "'",
        "\\",
        "[",
        "]",
        "é",
        "\u{a0}",
        "password=",
        "sslpassword=",
        "service=s",
    ],
    bytes_max: 512,
    memory_bytes: 1 << 20,
    soak_runs: 20_000,
};

/// The host, port, database and user whose password is looked up.
const WANTED: [&str; 4] = ["h", "5432", "d", "u"];

fn addresses(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let folder = tempfile::tempdir().unwrap();
    let password = |address: &str| catalog_password(address, folder.path());
    store_settings(&text);
    drop(password_in_file(input, WANTED));
    drop(password(&text));
    if let Ok(Some(shown)) = password(&catalog_without_password(&text)) {
        same(&&*shown, &&b"***"[..], "the password of an address that is shown");
    }

    // Each syntax can hold the input as a password.
    if !text.is_empty() && !text.contains(['\0', '\r', '\n']) {
        let expected = Some(text.as_bytes().to_vec());
        let escaped = text.replace('\\', r"\\").replace('\'', r"\'").replace(':', r"\:");
        let encoded = String::from_iter(text.bytes().map(|byte| format!("%{byte:02x}")));
        for address in [format!("user=u password='{escaped}'"), format!("postgres://u:{encoded}@h")]
        {
            same(&password(&address), &Ok(expected.clone()), &address);
        }
        let file = format!("*:*:d:u:{escaped}\n");
        same(&password_in_file(file.as_bytes(), WANTED), &expected, &file);
    }

    std::fs::write(folder.path().join("pg_service.conf"), input).unwrap();
    drop(password("user=u service=s"));
}
