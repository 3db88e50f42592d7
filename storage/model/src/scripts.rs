//! Says which characters belong to scripts whose words are not separated by blanks.
//!
//! These are the Unicode blocks (Blocks.txt) of Han, Bopomofo, kana and Yi, and those of the
//! scripts with the line breaking class SA (Unicode Standard Annex 14). Korean has blanks, but its
//! particles are attached to the word before them, also to a number or a Latin word.
//!
//! The terms in the index of a shard depend on this list, so it is a part of the file format.

use unicode_normalization::char::is_combining_mark;

/// Whether a word may begin and end on both sides of this character.
pub(super) fn is_unspaced(c: char) -> bool {
    match c {
        '\0'..='\u{DFF}' => false,
        // Han, with its iteration marks, and Yi.
        '\u{3005}'..='\u{3007}'
        | '\u{3021}'..='\u{302F}'
        | '\u{3031}'..='\u{303C}'
        | '\u{3400}'..='\u{4DBF}'
        | '\u{4E00}'..='\u{A48F}'
        | '\u{F900}'..='\u{FAFF}'
        | '\u{20000}'..='\u{3FFFF}'
        // Kana, Bopomofo and the Hangul letters between them; half-width kana and Hangul.
        | '\u{3040}'..='\u{31FF}'
        | '\u{FF66}'..='\u{FFDC}'
        | '\u{1AFF0}'..='\u{1B16F}'
        // Hangul.
        | '\u{1100}'..='\u{11FF}'
        | '\u{A960}'..='\u{A97F}'
        | '\u{AC00}'..='\u{D7FF}' => true,
        // Thai and Lao; Myanmar; Khmer; the Tai scripts; Ahom. Their digits form whole numbers.
        '\u{E00}'..='\u{EFF}'
        | '\u{1000}'..='\u{109F}'
        | '\u{A9E0}'..='\u{A9FF}'
        | '\u{AA60}'..='\u{AA7F}'
        | '\u{1780}'..='\u{17FF}'
        | '\u{1950}'..='\u{19DF}'
        | '\u{1A20}'..='\u{1AAF}'
        | '\u{AA80}'..='\u{AADF}'
        | '\u{11700}'..='\u{1174F}' => !c.is_numeric(),
        _ => false,
    }
}

/// Whether a character is a part of a word. The tone marks of Thai are not alphabetic in Unicode,
/// but they tell words apart.
pub(super) fn is_in_word(c: char) -> bool {
    c.is_alphanumeric() || (is_unspaced(c) && is_combining_mark(c))
}

/// Whether a character is invisible and only affects the layout: the zero-width space and joiners,
/// and variation selectors. Nobody types them into a query.
pub(super) fn is_invisible(c: char) -> bool {
    matches!(c, '\u{200B}'..='\u{200D}' | '\u{2060}')
        || matches!(c, '\u{FE00}'..='\u{FE0F}' | '\u{E0100}'..='\u{E01EF}')
}

/// Whether a character is one of the frequent ones that are neither marks nor changed by NFC. The
/// words of a text that has no others are its runs.
pub(super) fn is_simple(c: char) -> bool {
    matches!(c, '\0'..='\u{2FF}' | '\u{3000}'..='\u{3029}' | '\u{FF01}'..='\u{FF9F}')
        || matches!(c, '\u{3041}'..='\u{3096}' | '\u{30A0}'..='\u{30FF}')
        || matches!(c, '\u{4E00}'..='\u{9FFF}' | '\u{AC00}'..='\u{D7A3}')
}
