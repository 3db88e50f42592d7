//! Splits the pattern of `parse 'took <ms> ms'` into its texts and its names.

/// The texts around the names of a pattern, and these names. The error says what is wrong with the
/// pattern.
pub(super) fn split(pattern: &str) -> Result<(Vec<String>, Vec<Option<String>>), String> {
    let mut texts = Vec::new();
    let mut names = Vec::new();
    let mut rest = pattern;
    while let Some((before, name, after)) = next_name(rest) {
        if before.is_empty() && !names.is_empty() {
            return Err(format!("nothing stands before <{name}>: put text between two names"));
        }
        let name = (name != "_").then(|| name.to_owned());
        if let Some(twice) = name.as_ref().filter(|_| names.contains(&name)) {
            return Err(format!("<{twice}> stands twice: give one of them another name"));
        }
        texts.push(before.to_owned());
        names.push(name);
        rest = after;
    }
    texts.push(rest.to_owned());
    Ok((texts, names))
}

/// The first `<name>`, with the text around it. Other angle brackets are text.
fn next_name(text: &str) -> Option<(&str, &str, &str)> {
    text.match_indices('<').find_map(|(at, _)| {
        let inner = &text[at + 1..];
        let length = inner.find(|c: char| !(c.is_alphanumeric() || "_.-@".contains(c)))?;
        let after = inner[length..].strip_prefix('>')?;
        let starts_well = inner.starts_with(|c: char| c.is_alphabetic() || "_@".contains(c));
        starts_well.then_some((&text[..at], &inner[..length], after))
    })
}

/// The parts of a pattern of Loki: the text at its start, and each name with the text behind it.
pub(crate) fn parts(pattern: &str) -> Result<(String, Vec<(String, String)>), String> {
    let (mut start, mut parts) = (String::new(), Vec::<(String, String)>::new());
    let mut rest = pattern;
    while let Some(first) = rest.chars().next() {
        let is_part = |c: char| c.is_ascii_alphanumeric() || c == '_';
        let name = rest.strip_prefix('<').and_then(|inner| {
            let (name, behind) = inner.split_at(inner.find(|c| !is_part(c))?);
            name.starts_with(|c: char| !c.is_ascii_digit()).then_some(())?;
            Some((name, behind.strip_prefix('>')?))
        });
        let Some((name, behind)) = name else {
            parts.last_mut().map_or(&mut start, |(_, text)| text).push(first);
            rest = &rest[first.len_utf8()..];
            continue;
        };
        if parts.last().is_some_and(|(_, text)| text.is_empty()) {
            return Err(format!("nothing stands before <{name}>: put text between two names"));
        }
        if name != "_" && parts.iter().any(|(other, _)| other == name) {
            return Err(format!("<{name}> stands twice: give one of them another name"));
        }
        parts.push((name.to_owned(), String::new()));
        rest = behind;
    }
    Ok((start, parts))
}
