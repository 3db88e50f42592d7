//! Hashes names and JSON without regard to the order of keys. Go programs write the keys of a map
//! in another order each time (go.dev/ref/spec, "For statements with range clause").

use super::{Field, FieldValue};

/// Makes the keys of sources.
pub(crate) const SOURCE_HASHER: ahash::RandomState = ahash::RandomState::with_seeds(1, 2, 3, 4);

/// Hashes a set of fields.
pub(crate) fn hash_fields<'f>(fields: impl Iterator<Item = &'f Field<'f>>) -> u64 {
    fields.map(hash_field).fold(0, u64::wrapping_add)
}

/// Hashes the key and the value of a field.
pub(crate) fn hash_field(field: &Field<'_>) -> u64 {
    let text = field.value.to_text();
    match field.value {
        FieldValue::Other(_) => SOURCE_HASHER.hash_one((&field.key, hash_json(&text))),
        _ => SOURCE_HASHER.hash_one((&field.key, text)),
    }
}

/// An object or an array whose end has not come.
#[derive(Default)]
struct Container {
    is_object: bool,
    /// The sum of the hashes of an object's complete members.
    members: u64,
    /// The hash of the current member, or of all elements of an array.
    current: u64,
}

/// Hashes compact JSON without parsing its values. The order within arrays counts.
pub(crate) fn hash_json(json: &str) -> u64 {
    let mut outer = Vec::new();
    let mut open = Container::default();
    let mut start = 0;
    for (at, sign) in punctuation(json) {
        open.current = SOURCE_HASHER.hash_one((open.current, &json[start..at]));
        start = at + 1;
        match sign {
            b'{' | b'[' => {
                outer.push(open);
                open = Container { is_object: sign == b'{', ..Container::default() };
            }
            b'}' | b']' => {
                let inner = open.members.wrapping_add(open.current);
                open = outer.pop().unwrap_or_default();
                open.current = SOURCE_HASHER.hash_one((open.current, inner, sign));
            }
            _ if open.is_object => {
                open.members = open.members.wrapping_add(open.current);
                open.current = 0;
            }
            _ => {}
        }
    }
    SOURCE_HASHER.hash_one((open.current, &json[start..]))
}

/// Finds the brackets and commas outside of strings.
fn punctuation(json: &str) -> impl Iterator<Item = (usize, u8)> {
    let mut in_string = false;
    let mut is_escaped = false;
    json.bytes().enumerate().filter(move |(_, byte)| {
        in_string ^= *byte == b'"' && !is_escaped;
        is_escaped = *byte == b'\\' && !is_escaped;
        !in_string && matches!(byte, b'{' | b'}' | b'[' | b']' | b',')
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_order_of_keys_means_nothing() {
        let hash = hash_json(r#"{"a":"\",}\\","b":[1,{"c":2,"d":3}]}"#);
        assert_eq!(hash, hash_json(r#"{"b":[1,{"d":3,"c":2}],"a":"\",}\\"}"#));
        assert_ne!(hash, hash_json(r#"{"a":"\",}\\","b":[{"c":2,"d":3},1]}"#));
        assert_ne!(hash, hash_json(r#"{"a":"\",}\\","b":[1,{"c":3,"d":2}]}"#));
        assert_ne!(hash_json(r#"{"a":"w,x,y,z"}"#), hash_json(r#"{"a":"w,y,x,z"}"#));
    }
}
