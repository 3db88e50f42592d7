//! Tests that `--file` and `send` read an archive like a folder.

use std::io::Write as _;

use flate2::write::{DeflateEncoder, GzEncoder};
use rawzip::{CompressionMethod, ZipArchiveWriter};

use super::{Machine, text};
use crate::harness::{Server, stdout_of};

const EXPORT: [&str; 6] = ["export", "-q", "-o", "csv", "--fields", "service,message"];
/// Two streams of `xz`, with the lines `2026-07-01T06:05:00Z INFO first` and `… INFO second`.
const XZ: &[u8] = include_bytes!("two-streams.log.xz");

type Members<'m> = [(&'m str, &'m [u8])];

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn tar(members: &Members<'_>) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (name, content) in members {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mtime(1_790_000_000);
        archive.append_data(&mut header, name, *content).unwrap();
    }
    archive.into_inner().unwrap()
}

fn zip(members: &Members<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut archive = ZipArchiveWriter::new(&mut bytes);
    for (name, content) in members {
        let file = archive.new_file(*name).compression_method(CompressionMethod::DEFLATE);
        let (mut entry, settings) = file.start().unwrap();
        let mut writer =
            settings.wrap(DeflateEncoder::new(&mut entry, flate2::Compression::fast()));
        writer.write_all(content).unwrap();
        let (encoder, descriptor) = writer.finish().unwrap();
        encoder.finish().unwrap();
        entry.finish(descriptor).unwrap();
    }
    archive.finish().unwrap();
    bytes
}

#[test]
fn an_archive_gives_the_records_of_its_folder() {
    let machine = Machine::new();
    let rotated = gzip(b"2026-07-01T06:01:00Z INFO rotated\n");
    let members: &Members<'_> = &[
        ("api.log", b"2026-07-01T06:02:00Z INFO ordered\n"),
        ("stock/logs/app.log.1.gz", &rotated),
        ("worker.log.xz", XZ),
        (".git/HEAD", b"hidden\n"),
        ("__MACOSX/._api.log", b"\0\x05\x16\x07\0\x02\0\0"),
    ];
    let expected = "service,message\nstock,rotated\napi,ordered\nworker,first\nworker,second\n";
    for (name, content) in members {
        machine.write(&format!("logs/{name}"), content);
    }
    assert_eq!(stdout_of(&machine.run(&[&EXPORT[..], &["--file", "logs"]].concat())), expected);

    let mut label = tar::Header::new_old();
    label.as_mut_bytes().fill(0);
    label.set_entry_type(tar::EntryType::new(b'V'));
    label.set_cksum();
    for (name, archive) in [
        ("bundle.tar", tar(members)),
        ("labelled.tar", [label.as_bytes(), &tar(members)[..]].concat()),
        ("bundle.tar.gz", gzip(&tar(members))),
        ("bundle.zip", zip(members)),
        ("bundle.zip.gz", gzip(&zip(members))),
        ("nested.tgz", gzip(&tar(&[("inner.zip", &zip(members))]))),
    ] {
        let path = machine.write(name, &archive);
        for format in ["auto", "text"] {
            let files = ["--file", name, "--file-format", format];
            assert_eq!(
                stdout_of(&machine.run(&[&EXPORT[..], &files].concat())),
                expected,
                "{name}"
            );
        }
        let found = machine.piped(&["grep", "--stdin", "service:api"], archive.clone());
        assert_eq!(stdout_of(&found), "2026-07-01T06:02:00Z INFO ordered\n", "{name}");
        let piped = machine.piped(&[&EXPORT[..], &["--file", "-"]].concat(), archive);
        assert_eq!(stdout_of(&piped), expected, "{name}");

        let server = Server::start();
        let sent = stdout_of(&server.cli(&["send", path.to_str().unwrap()]));
        assert!(sent.starts_with("accepted 4 records from 3 files"), "{name}: {sent}");
        assert_eq!(stdout_of(&server.cli(&EXPORT)), expected, "{name}");
        let path = &server.search("ordered")[0]["attributes"]["log.file.path"];
        assert!(path.as_str().unwrap().contains(&format!("/{name}/")), "{path}");
    }
}

#[test]
fn a_line_without_a_year_is_not_later_than_its_member() {
    let machine = Machine::new();
    machine.write("old.tar", tar(&[("app.log", b"12-04 20:08:45.000 INFO started\n")]));
    let printed =
        machine.run(&["export", "-q", "-o", "csv", "--fields", "time", "--file", "old.tar"]);
    assert_eq!(stdout_of(&printed), "time\n2025-12-04T20:08:45.000000000Z\n");
}

#[test]
fn a_sparse_file_of_the_pax_format_has_its_name_and_only_its_lines() {
    let line = b"2026-07-01T06:02:00Z INFO after the hole\n";
    let mut content = format!("1\n4096\n{}\n", line.len()).into_bytes();
    content.resize(512, 0);
    content.extend(line);
    let mut archive = tar::Builder::new(Vec::new());
    let extensions = [("GNU.sparse.major", &b"1"[..]), ("GNU.sparse.name", b"api.log")];
    archive.append_pax_extensions(extensions).unwrap();
    let mut header = tar::Header::new_ustar();
    header.set_size(content.len() as u64);
    archive.append_data(&mut header, "GNUSparseFile.0/api.log", &content[..]).unwrap();

    let machine = Machine::new();
    machine.write("bundle.tar", archive.into_inner().unwrap());
    let printed = machine.run(&[&EXPORT[..], &["--file", "bundle.tar"]].concat());
    assert_eq!(stdout_of(&printed), "service,message\napi,after the hole\n");
}

#[test]
fn damage_and_limits_are_named_and_the_other_members_are_read() {
    let machine = Machine::new();
    let good = ("a.log", &b"2026-07-01T06:02:00Z INFO started\n"[..]);
    let noise = String::from_iter((0..20_000).map(|number| format!("line {number}\n")));
    let whole = gzip(&tar(&[good, ("b.log", noise.as_bytes())]));

    let mut flipped = zip(&[("b.log", noise.as_bytes()), good]);
    flipped[1_000] ^= 1;
    let deep = (0..4).fold(tar(&[good]), |inner, _| tar(&[good, ("inner.tar", &inner)]));
    let mut huge = tar::Header::new_gnu();
    huge.set_size(1 << 40);
    huge.set_path("zeros").unwrap();
    huge.set_cksum();

    for (archive, count, message) in [
        (whole[..whole.len() / 2].to_vec(), "1\n", "bundle: cannot be unpacked"),
        (flipped, "1\n", "bundle/b.log: cannot be unpacked"),
        (zip(&[("core", b"\x7fELF\x02\x01\x01\0"), good]), "1\n", "bundle/core: is a program"),
        (deep, "4\n", "bundle: has archives more than 4 deep"),
        ([&tar(&[good])[..], huge.as_bytes()].concat(), "1\n", "unpacks to more than 1024 MiB"),
    ] {
        machine.write("bundle", archive);
        let output = machine.run(&["grep", "-c", "started", "--file", "bundle"]);
        assert_eq!((output.status.code(), &*text(&output.stdout)), (Some(2), count), "{output:?}");
        assert!(text(&output.stderr).contains(message), "{output:?}");
    }
}
