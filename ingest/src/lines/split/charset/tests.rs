use proptest::prelude::*;

use super::*;

fn text(body: &[u8]) -> String {
    decode(body, None, &ParseWarnings::default()).into_owned()
}

fn encoded(text: &str, label: &str) -> Vec<u8> {
    label.parse::<Charset>().unwrap().0.encode(text).0.into_owned()
}

#[test]
fn bytes_become_text_by_what_the_whole_body_shows() {
    let utf16 = |text: &str, bytes: fn(u16) -> [u8; 2]| {
        text.encode_utf16().flat_map(bytes).collect::<Vec<u8>>()
    };
    assert_eq!(text("naïve €".as_bytes()), "naïve €");
    assert_eq!(text("\u{feff}one".as_bytes()), "one");
    assert_eq!(text(b"na\xc3\xafve and bro\xefken"), "naïve and bro\u{fffd}ken");
    assert_eq!(text(b"na\xc3\xafve \xff\xfe"), "naïve \u{fffd}\u{fffd}");
    assert_eq!(text(&"支付失败".as_bytes()[..11]), "支付失\u{fffd}");
    assert_eq!(text(&utf16("\u{feff}Zoë", u16::to_le_bytes)), "Zoë");
    assert_eq!(text(&utf16("\u{feff}Zoë", u16::to_be_bytes)), "Zoë");
    assert_eq!(text(&utf16("ERROR Zoë", u16::to_le_bytes)), "ERROR Zoë");
    assert_eq!(text(b"\0\0\0\0one\n\0\0two"), "one\ntwo");
    assert_eq!(text(b"one\rtwo\r"), "one\ntwo\n");
}

#[test]
fn other_character_sets_are_guessed_and_the_guess_is_reported() {
    for (label, message) in [
        ("windows-1252", "naïve € 5"),
        ("windows-1252", "£5 paid"),
        ("windows-1252", "took 12 µs"),
        ("windows-1252", "déjà vu à Noël, Größe, informação, mañana"),
        ("gbk", "连接超时，请重试\n状态\n用户不存在"),
        ("big5", "連線逾時，請重試"),
        ("shift_jis", "接続に失敗しました\n表示できません"),
        ("euc-jp", "接続に失敗しました"),
        ("euc-kr", "결제에 실패했습니다"),
        ("windows-1251", "ошибка соединения с базой данных"),
        ("windows-1250", "Příliš žluťoučký kůň"),
        ("windows-874", "การเชื่อมต่อล้มเหลว"),
    ] {
        let (line, warnings) = (format!("ERROR {message}\n"), ParseWarnings::default());
        assert_eq!(decode(&encoded(&line, label), None, &warnings), line);
        let warning = warnings.warning().to_lowercase();
        assert!(warning.contains(label) && warning.contains("--encoding"), "{warning}");
    }
}

#[test]
fn lines_in_utf8_stay_so_among_others() {
    let western = "Größe café déjà Noël\n".repeat(3);
    let body = [&encoded(&western, "latin1")[..], "Zoë °\n".as_bytes()].concat();
    assert_eq!(text(&body), format!("{western}Zoë °\n"));
}

#[test]
fn a_stated_character_set_beats_a_guess() {
    for (label, line) in [("windows-1251", "да"), ("gbk", "状态"), ("iso-2022-jp", "失敗")] {
        let warnings = ParseWarnings::default();
        assert_eq!(decode(&encoded(line, label), label.parse().ok(), &warnings), line);
        assert_eq!(warnings.warning(), "");
    }
    let error = "klingon".parse::<Charset>().unwrap_err();
    assert!(error.contains("\"klingon\"") && error.contains("gbk"), "{error}");
}

#[test]
fn a_letter_that_a_runtime_cut_is_whole_again() {
    let line = |stream: &str, text: &[u8]| {
        [format!("2026-12-01T10:00:00.1Z {stream} ").as_bytes(), text, b"\n"].concat()
    };
    let message = "é支😀x";
    for at in 0..=message.len() {
        let (first, second) = message.as_bytes().split_at(at);
        let body = [line("stdout P", first), line("stderr F", b"-"), line("stdout F", second)];
        let (body, warnings) = (body.concat(), ParseWarnings::default());
        let read = decode(&body, None, &warnings);
        let parts = read.lines().filter_map(|line| line.split_once(" stdout "));
        assert_eq!(parts.map(|(_, part)| &part[2..]).collect::<String>(), message);
        assert_eq!(warnings.warning(), "");
    }
    assert!(text(&line("stdout P", b"cut \xe4")).ends_with("cut \u{fffd}\n"));
}

proptest! {
    #[test]
    fn any_bytes_keep_their_lines(lines in prop::collection::vec(any::<Vec<u8>>(), 1..6)) {
        let heads = ["2026-12-01T10:00:00Z stdout P ", "2026-12-01T10:00:00Z stderr P ", "x "];
        let lines = lines.iter().zip(heads.iter().cycle());
        let body: Vec<u8> =
            lines.flat_map(|(line, head)| [head.as_bytes(), line, b"\n"].concat()).collect();
        let feeds = |bytes: &[u8]| memchr::memchr_iter(b'\n', bytes).count();
        prop_assert_eq!(feeds(text(&body).as_bytes()), feeds(&body));
    }
}
