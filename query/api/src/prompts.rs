//! Reads the messages to and from a language model that arrive as log events.
//!
//! `opentelemetry-instrumentation-openai-v2` (`utils.py`) sends `gen_ai.ROLE.message` for each
//! message of a prompt, and `gen_ai.choice` with a `message` for each answer.

use needle_model::{Log, Value};

/// The role and the text of such an event: `user: Hello`. Calls of tools follow as JSON.
pub fn prompt_text(log: &Log) -> Option<String> {
    let event = log.event_name.as_deref()?.strip_prefix("gen_ai.")?;
    let body = log.body.as_ref()?;
    let (usual_role, message) = match event {
        "choice" => ("assistant", entry(body, "message")?),
        _ => (event.strip_suffix(".message")?, body),
    };
    let role = entry(message, "role").and_then(Value::as_str).unwrap_or(usual_role);
    let parts = ["content", "tool_calls"].into_iter().filter_map(|key| entry(message, key));
    let parts = Vec::from_iter(parts.map(Value::text));
    (!parts.is_empty()).then(|| format!("{role}: {}", parts.join("\n")))
}

fn entry<'v>(map: &'v Value, key: &str) -> Option<&'v Value> {
    let Value::Map(entries) = map else { return None };
    entries.iter().find(|(own, _)| own == key).map(|(_, value)| value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_of_a_model_is_its_role_and_its_text() {
        for (event, body, expected) in [
            ("gen_ai.user.message", r#"{"content":"Hi"}"#, Some("user: Hi")),
            ("gen_ai.system.message", r#"{"role":"rule","content":"Hi"}"#, Some("rule: Hi")),
            ("gen_ai.choice", r#"{"message":{"tool_calls":["a"]}}"#, Some(r#"assistant: ["a"]"#)),
            ("gen_ai.choice", r#"{"message":{}}"#, None),
            ("chat.user.message", r#"{"content":"Hi"}"#, None),
        ] {
            let body = Value::from_json(body).ok();
            let log = Log { event_name: Some(event.to_owned()), body, ..Log::default() };
            assert_eq!(prompt_text(&log).as_deref(), expected);
        }
    }
}
