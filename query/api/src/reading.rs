//! Reads the answer of a server that may be older than the client.
//!
//! `#[serde(default)]` cannot do that: utoipa would describe each such field as optional.

use serde::de::value::{MapDeserializer, SeqDeserializer};
use serde::de::{DeserializeOwned, Error as _, IntoDeserializer, Visitor};
use serde::{Deserialize, Deserializer, Serialize, forward_to_deserialize_any};
use serde_json::{Error, Map, Value};

/// Deserializes a value whose missing fields are empty: none, zero, false, an empty text or list,
/// or the first variant of an enum.
pub fn lenient<'de, D: Deserializer<'de>, T: DeserializeOwned>(json: D) -> Result<T, D::Error> {
    T::deserialize(Lenient(Value::deserialize(json)?)).map_err(D::Error::custom)
}

/// The name that a variant of an enum has in JSON.
pub fn name_of(variant: impl Serialize) -> String {
    match serde_json::to_value(variant) {
        Ok(Value::String(name)) => name,
        _ => "unknown".to_owned(),
    }
}

/// A value of JSON in which null stands for what is missing.
struct Lenient(Value);

impl Lenient {
    fn or(self, empty: impl Into<Value>) -> Lenient {
        if self.0.is_null() { Lenient(empty.into()) } else { self }
    }
}

impl IntoDeserializer<'_, Error> for Lenient {
    type Deserializer = Lenient;

    fn into_deserializer(self) -> Lenient {
        self
    }
}

macro_rules! deserialize_or {
    ($empty:expr => $($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            self.or($empty).deserialize_any(visitor)
        }
    )*};
}

impl<'de> Deserializer<'de> for Lenient {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0 {
            Value::Array(values) => {
                visitor.visit_seq(SeqDeserializer::new(values.into_iter().map(Lenient)))
            }
            Value::Object(members) => {
                let members = members.into_iter().map(|(key, value)| (key, Lenient(value)));
                visitor.visit_map(MapDeserializer::new(members))
            }
            scalar => scalar.deserialize_any(visitor),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.0.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let mut whole = self.or(Map::new());
        if let Value::Object(members) = &mut whole.0 {
            for field in fields {
                members.entry(*field).or_insert(Value::Null);
            }
        }
        whole.deserialize_any(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.or(variants.first().copied()).0.deserialize_enum(name, variants, visitor)
    }

    deserialize_or!(false => deserialize_bool);
    deserialize_or!(0 => deserialize_i64 deserialize_u64 deserialize_f64);
    deserialize_or!("" => deserialize_string);
    deserialize_or!(Vec::<Value>::new() => deserialize_seq);
    deserialize_or!(Map::new() => deserialize_map);

    forward_to_deserialize_any! {
        i8 i16 i32 u8 u16 u32 f32 char str bytes byte_buf unit unit_struct newtype_struct tuple
        tuple_struct identifier ignored_any
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::alert::AlertsAnswer;
    use crate::{CauseKind, CompletenessState, ErrorsAnswer, ServicesAnswer, WhyAnswer};

    #[test]
    fn missing_fields_are_empty_at_any_depth() {
        let answer: ServicesAnswer = lenient(json!({"services": [{"name": "cart"}]})).unwrap();
        let cart = &answer.services[0];
        assert_eq!((cart.name.as_str(), cart.requests, cart.p95_ns), ("cart", 0, None));
        assert_eq!(answer.completeness.state, CompletenessState::Complete);
        let errors: ErrorsAnswer = lenient(json!({"groups": [{}]})).unwrap();
        assert_eq!(errors.groups[0].first_seen.0, 0);
        let alerts: AlertsAnswer = lenient(json!({"alerts": [{}]})).unwrap();
        assert!(alerts.alerts[0].labels.is_empty());
    }

    #[test]
    fn unknown_fields_and_variants_are_accepted() {
        let json = json!({
            "causes": [{"kind": "weather", "new": [1]}],
            "verdict": "maybe",
            "completeness": {"state": "sampled"},
        });
        let answer: WhyAnswer = lenient(json).unwrap();
        assert_eq!(name_of(answer.causes[0].kind), "unknown");
        assert_eq!(name_of(CauseKind::Slow), "slow");
        assert_eq!(answer.completeness.state, CompletenessState::Partial);
    }

    #[test]
    fn a_value_of_another_type_is_refused() {
        for json in [json!({"services": 5}), json!({"seconds": "5"}), json!("services")] {
            assert!(lenient::<_, ServicesAnswer>(&json).is_err(), "{json}");
        }
    }
}
