//! Tests which texts a word finds.

use proptest::prelude::*;

use super::*;

proptest! {
    #[test]
    fn a_word_of_ascii_is_found_as_by_cutting(
        text in "[abAB1 ./-]{0,12}|[abéİ ]{0,6}",
        wanted in "[ab1]{1,3}|[aé]{1,2}|A",
    ) {
        for is_whole in [true, false] {
            let mut cut = false;
            words_lowercase(&text, |word| {
                cut |= if is_whole { word == wanted } else { word.starts_with(&wanted) }
            });
            if let Some(found) = has_ascii_word(&text, &wanted, is_whole) {
                prop_assert_eq!(found, cut, "{:?} in {:?}", wanted, text);
            }
        }
    }
}

#[test]
fn most_texts_are_not_cut() {
    assert_eq!(has_ascii_word("GET /Cart 200", "cart", true), Some(true));
    assert_eq!(has_ascii_word("GET /Carts 200", "cart", true), Some(false));
    assert_eq!(has_ascii_word("GET /Carts 200", "cart", false), Some(true));
    assert_eq!(has_ascii_word("", "cart", false), Some(false));
    assert_eq!(has_ascii_word("caf\u{e9}", "caf", true), None);
}

fn words_of(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    words_lowercase(text, |word| words.push(word.to_owned()));
    words
}

fn check(text: &str, found: &[&str], missed: &[&str]) {
    let split = SplitText::of(text);
    for query in found.iter().chain(missed) {
        let words = words_of(query);
        let has = match query.ends_with('*') {
            true => split.has_prefix(&words[0]),
            false => split.has_phrase(&words),
        };
        assert_eq!(has, found.contains(query), "{query} in {text}");
    }
}

#[test]
fn words_of_unspaced_scripts_are_found() {
    check("数据库连接超时", &["超时", "连接", "库", "数据库连接超时", "连接*"], &["时超", "数连"]);
    check("性能超，时间长", &["超 时"], &["超时"]);
    check("哈哈哈1", &["哈哈1"], &["哈哈哈哈"]);
    check("接続がタイムアウトしました", &["タイムアウト", "接続"], &["接続か"]);
    check("ﾀｲﾑｱｳﾄﾃﾞｽ", &["ｱｳﾄ"], &[]);
    check("ไม่พบข้อมูลผู้ใช้", &["ข้อมูล", "ไม่พบ", "ผู้ใช้"], &["ไม้", "ขอมูล"]);
    check("ບໍ່ພົບຂໍ້ມູນ", &["ຂໍ້ມູນ"], &[]);
    check("រកមិនឃើញទិន្នន័យ", &["ទិន្នន័យ"], &[]);
    check("ချိတ်ဆက်မှုမအောင်မြင်ပါ", &["အောင်မြင်"], &[]);
    check("주문이 timeout으로 취소되었습니다", &["주문", "timeout", "취소"], &["time"]);
}

#[test]
fn numbers_and_latin_words_beside_them_are_whole_words() {
    let found = ["12345", "TIMEOUT", "户12345登", "用户 12345", "timeout 了", "time*", "用户12*"];
    let missed = ["1234", "2345", "time", "out*", "用户123", "12345 timeout"];
    check("用户12345登录失败Timeout了", &found, &missed);
    check("รหัส๑๒๓ผิด", &["๑๒๓"], &["๑๒"]);
}

#[test]
fn invisible_characters_do_not_separate_unspaced_text() {
    check("រក\u{200B}មិន\u{200B}ឃើញ", &["រកមិនឃើញ", "មិន ឃើញ"], &[]);
    check("葛\u{E0100}城市", &["葛城"], &[]);
    check("time\u{200B}out ⚠\u{FE0F}disk", &["time", "disk"], &["timeout"]);
}

#[test]
fn composed_and_decomposed_forms_find_each_other() {
    for word in ["café", "Ärger", "Việt", "データ", "주문", "йод"] {
        let decomposed: String = word.nfd().collect();
        for text in [word, &decomposed] {
            check(&format!("a {text} b"), &[word, &decomposed], &[]);
            assert!(ends_with_word(text));
        }
    }
    check("cafe", &[], &["café", "cafe\u{301}"]);
    check("café", &["caf*"], &["cafe"]);
}

#[test]
fn a_variant_of_a_letter_is_found_by_its_capital() {
    check("η οδός μας", &["οδός", "ΟΔΌΣ", "ΟΔΌΣ ΜΑΣ", "ΟΔΌΣ*"], &["οδό"]);
    check("başarısız 12\u{B5}s", &["BAŞARISIZ", "başarısız", "12\u{3BC}s"], &["basarisiz"]);
}

#[test]
fn terms_are_pairs_and_what_stands_between_them() {
    let terms = |word| terms_of_word(word).collect::<Vec<_>>();
    assert_eq!(terms("订单88231已取消"), ["订单", "88231", "已取", "取消"]);
    assert_eq!(terms("a了b"), ["a", "b"]);
    assert_eq!(terms("über"), ["über"]);
    assert!(terms("了").is_empty());
}

const MIXED: &str = "[aeİ1é超时かがไม่ 。\u{301}\u{3099}\u{200B}]{0,12}";

proptest! {
    #[test]
    fn a_text_is_found_by_its_runs_and_in_each_normal_form(text in MIXED) {
        let (split, mut runs) = (SplitText::of(&text), Vec::new());
        runs_lowercase(&text, |run| runs.push(run.to_owned()));
        prop_assert!(split.has_phrase(&runs));
        prop_assert!(runs.iter().all(|run| split.has_phrase(&[run])));
        prop_assert!(split.has_phrase(&words_of(&text.nfc().collect::<String>())));
        prop_assert!(split.has_phrase(&words_of(&text.nfd().collect::<String>())));
    }
}

proptest! {
    #[test]
    fn a_phrase_of_ascii_is_found_as_in_other_texts(
        text in "[abA .]{0,12}",
        wanted in prop::collection::vec("[ab]{1,2}", 0..4),
    ) {
        prop_assert_eq!(has_ascii_phrase(&text, &wanted), SplitText::of(&text).has_phrase(&wanted));
    }
}

#[test]
fn simple_characters_need_no_second_split() {
    use unicode_normalization::{IsNormalized, char::is_combining_mark, is_nfc_quick};
    for c in ('\0'..='\u{FFFF}').filter(|c| is_simple(*c)) {
        assert_eq!(is_nfc_quick(std::iter::once(c)), IsNormalized::Yes, "{c:?}");
        assert!(!is_combining_mark(c) && !is_invisible(c), "{c:?}");
    }
}

proptest! {
    #[test]
    fn the_runs_of_ascii_are_found_across_the_edges_of_blocks(
        text in "([aZ09]{1,70}|[ /:@\\[`{\\x00\\x7f]{1,3}){0,12}",
    ) {
        let mut runs = Vec::new();
        for_each_ascii_run(&text, |run| runs.push(&text[run]));
        prop_assert_eq!(runs, Vec::from_iter(words(&text)));
    }
}
