use std::os::unix::fs::PermissionsExt as _;

use super::*;

/// A folder with a certificate and its key.
struct Folder(tempfile::TempDir);

impl Folder {
    fn new() -> Folder {
        let folder = Folder(tempfile::tempdir().unwrap());
        folder.renew();
        folder
    }

    fn files(&self) -> TlsFiles {
        TlsFiles {
            certificate: self.0.path().join("cert.pem"),
            key: self.0.path().join("key.pem"),
            client_ca: None,
        }
    }

    fn renew(&self) {
        let made = rcgen::generate_simple_self_signed(vec!["localhost".to_owned()]).unwrap();
        self.write("cert.pem", &made.cert.pem());
        self.write("key.pem", &made.signing_key.serialize_pem());
    }

    /// Replaces a file by renaming a new one, as tools do.
    fn write(&self, name: &str, text: &str) {
        let path = self.0.path().join(format!("{name}.new"));
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
        fs::rename(path, self.0.path().join(name)).unwrap();
    }

    fn open(&self) -> Result<Arc<ServerTls>, String> {
        ServerTls::open(self.files(), TlsMetrics::default())
    }
}

#[test]
fn fault_67_changed_files_are_loaded_after_they_are_stable() {
    let folder = Folder::new();
    let tls = folder.open().unwrap();
    let first = tls.config();
    tls.reload_if_changed();
    assert!(Arc::ptr_eq(&first, &tls.config()));
    folder.renew();
    tls.reload_if_changed();
    assert!(Arc::ptr_eq(&first, &tls.config()), "they may still be written");
    tls.reload_if_changed();
    assert!(!Arc::ptr_eq(&first, &tls.config()));
    assert_eq!((tls.metrics.loaded.get(), tls.metrics.refused.get()), (2, 0));
}

#[test]
fn fault_67_invalid_files_leave_the_previous_ones_in_use() {
    let folder = Folder::new();
    let tls = folder.open().unwrap();
    let first = tls.config();
    let other = Folder::new();
    for (name, text) in [
        ("cert.pem", String::new()),
        ("cert.pem", fs::read_to_string(other.files().certificate).unwrap()),
        ("key.pem", "-----BEGIN PRIVATE KEY-----\n!\n".to_owned()),
    ] {
        let before = tls.metrics.refused.get();
        folder.write(name, &text);
        (0..5).for_each(|_| tls.reload_if_changed());
        assert!(Arc::ptr_eq(&first, &tls.config()));
        assert_eq!(tls.metrics.refused.get(), before + 1, "reported once");
    }
    folder.renew();
    (0..2).for_each(|_| tls.reload_if_changed());
    assert!(!Arc::ptr_eq(&first, &tls.config()));
}

#[test]
fn invalid_files_are_reported_with_their_setting() {
    let folder = Folder::new();
    let files = folder.files();
    let missing = |change: fn(&mut TlsFiles)| {
        let mut files = folder.files();
        change(&mut files);
        ServerTls::open(files, TlsMetrics::default()).unwrap_err()
    };
    assert!(missing(|files| files.certificate.push("x")).starts_with("tls_cert: "));
    assert!(missing(|files| files.key.push("x")).starts_with("tls_key: "));
    assert!(
        missing(|files| files.client_ca = Some("nowhere".into()))
            .starts_with("tls_client_ca: nowhere")
    );
    fs::set_permissions(&files.key, fs::Permissions::from_mode(0o644)).unwrap();
    let open = folder.open().unwrap_err();
    assert!(open.contains("chmod 600") && open.contains("mode 644"), "{open}");
    fs::set_permissions(&files.key, fs::Permissions::from_mode(0o640)).unwrap();
    assert!(folder.open().is_ok(), "a group may read it");
}

/// Lays out a secret like the kubelet, with the default mode.
#[test]
fn a_key_in_a_secret_of_kubernetes_is_used_although_its_mode_is_open() {
    let folder = Folder::new();
    let (path, version) = (folder.0.path(), folder.0.path().join("..2026_12_18"));
    fs::create_dir(&version).unwrap();
    fs::rename(path.join("key.pem"), version.join("key.pem")).unwrap();
    fs::set_permissions(version.join("key.pem"), fs::Permissions::from_mode(0o644)).unwrap();
    std::os::unix::fs::symlink("..2026_12_18", path.join("..data")).unwrap();
    std::os::unix::fs::symlink("..data/key.pem", path.join("key.pem")).unwrap();
    folder.open().unwrap();
}

#[test]
fn the_expiry_of_a_certificate_is_read() {
    let mut parameters = rcgen::CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
    // Times have one format up to 2049 and another one from 2050.
    for year in [2031, 2055] {
        parameters.not_after = rcgen::date_time_ymd(year, 3, 7);
        let made = parameters.clone().self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap();
        let expected: Timestamp = format!("{year}-03-07T00:00:00Z").parse().unwrap();
        assert_eq!(end_of(made.der()), Some(expected));
    }
    assert_eq!(end_of(b"no certificate"), None);
    assert_eq!(end_of(&[0x30; 40]), None);
}
