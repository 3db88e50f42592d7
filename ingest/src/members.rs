//! Lists the members of an attribute of OTLP that is a map, under the keys that they would have in
//! a JSON line.

use needle_storage::model::Value;

/// No longer key has a meaning. Without a limit, each member would copy a long key of its map.
const KEY_BYTES_MAX: usize = 96;

/// Calls `visit` with the dotted key and the value of each member of a map in typed JSON.
pub(crate) fn for_each_member(key: &str, json: &str, visit: &mut dyn FnMut(&str, Value)) {
    if let Ok(map) = Value::from_json(json) {
        visit_value(key, map, visit);
    }
}

fn visit_value(key: &str, value: Value, visit: &mut dyn FnMut(&str, Value)) {
    let Value::Map(members) = value else { return visit(key, value) };
    for (name, member) in members {
        if key.len() + name.len() < KEY_BYTES_MAX {
            visit_value(&format!("{key}.{name}"), member, visit);
        }
    }
}
