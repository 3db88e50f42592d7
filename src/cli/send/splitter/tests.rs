use super::*;

/// The lines of a file that arrives in chunks of this size.
fn lines(file: &[u8], chunk_bytes: usize) -> Vec<Line> {
    let mut splitter = Splitter::new(None, true);
    let mut lines = Vec::new();
    for chunk in file.chunks(chunk_bytes) {
        splitter.push(chunk);
        lines.extend(std::iter::from_fn(|| splitter.next(false)));
    }
    lines.extend(std::iter::from_fn(|| splitter.next(true)));
    assert_eq!(lines.last().unwrap().end.offset, file.len() as u64);
    lines
}

fn texts(file: &[u8], chunk_bytes: usize) -> Vec<String> {
    lines(file, chunk_bytes).into_iter().map(|line| line.text.unwrap()).collect()
}

fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(bytes).collect()
}

#[test]
fn utf16_becomes_utf8_wherever_its_bytes_are_cut() {
    // The second byte of U+010A and the first of U+0A05 are those of a line feed.
    let expected = ["a \u{1f600}\u{10a}\u{100}\r\n", "\u{100}\u{a05}ë\n", "end"];
    for bytes in [u16::to_le_bytes, u16::to_be_bytes] {
        for (mark, chunk_bytes) in [("\u{feff}", 1), ("", 1), ("\u{feff}", 3), ("", 100)] {
            let file = utf16(&format!("{mark}{}", expected.concat()), bytes);
            assert_eq!(texts(&file, chunk_bytes), expected);
        }
    }
}

#[test]
fn a_long_line_of_objects_is_split_into_them() {
    let object = format!(r#"{{"a":{{"b":[{{}}]}},"m":"}}{{\"é\\{}"}}"#, "x".repeat(1000));
    let objects = vec![object.as_str(); 1500];
    for line in [format!("\u{feff}[ {} ]\n", objects.join(", ")), objects.concat() + "\n"] {
        let file = line + "next\n";
        for file in [file.clone().into_bytes(), utf16(&file, u16::to_le_bytes)] {
            let lines = lines(&file, 100_001);
            let (next, split) = lines.split_last().unwrap();
            assert_eq!((split.len(), next.number, next.is_object), (1500, 2, false));
            let expected = Ok(format!("{object}\n"));
            assert!(split.iter().all(|line| line.text == expected && line.number == 1));
        }
    }
}

#[test]
fn a_long_line_that_only_begins_like_json_stays_whole() {
    for begin in ["[main] ", "{} is ", "{\"list\":["] {
        let line = format!("{begin}{}\n", "{\"a\":1},".repeat(150_000));
        assert!(texts(line.as_bytes(), 1 << 16) == [line]);
    }
}

#[test]
fn a_line_that_is_too_long_is_not_kept() {
    let mut splitter = Splitter::new(None, true);
    splitter.push(b"one\n");
    assert_eq!(splitter.next(false).unwrap().text.unwrap(), "one\n");
    let chunk = vec![b'x'; 4 << 20];
    for _ in 0..40 {
        splitter.push(&chunk);
        assert_eq!(splitter.next(false), None);
        assert!(splitter.bytes.len() <= LINE_BYTES_MAX);
    }
    splitter.push(b"\nthree\n");
    let (long, next) = (splitter.next(false).unwrap(), splitter.next(false).unwrap());
    assert_eq!((long.number, long.text), (2, Err((160 << 20) + 1)));
    assert_eq!((next.number, next.text.unwrap().as_str()), (3, "three\n"));
}

#[test]
fn zeros_before_a_line_are_passed_over() {
    let file = [&vec![0; 3 << 20][..], b"one\n"].concat();
    assert_eq!(texts(&file, 1 << 16), ["one\n"]);
}

#[test]
fn a_large_file_with_carriage_returns_has_lines() {
    let line = format!("{}\r", "x".repeat(999));
    assert_eq!(texts(line.repeat(2000).as_bytes(), 1 << 16).len(), 2000);
}
