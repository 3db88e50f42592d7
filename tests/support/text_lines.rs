//! Generates lines of common forms, a few milliseconds apart.

use crate::random::Random;

/// 2026-06-01T12:00:00Z.
const START_MS: i64 = 1_780_315_200_000;
const STEP_MS: i64 = 18;
/// A request has about so many lines, between those of its neighbours.
const REQUEST_LINES: u64 = 8;
const THINGS: [&str; 8] =
    ["basket", "parcel", "article", "member", "tariff", "depot", "bill", "gift"];

/// How a program writes its lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// The combined format of Apache and nginx.
    Access,
    /// The default of Spring Boot.
    Java,
    Logfmt,
    /// An object with 7 keys.
    Json,
    /// An object with 40 values, some of them nested.
    WideJson,
}

impl Form {
    /// The forms of text.
    pub const ALL: [Form; 3] = [Form::Access, Form::Java, Form::Logfmt];
    pub const JSON: [Form; 2] = [Form::Json, Form::WideJson];

    /// The time of the line with this number.
    pub fn time(number: u64) -> jiff::Timestamp {
        jiff::Timestamp::from_millisecond(START_MS + number as i64 * STEP_MS).unwrap()
    }

    /// The line with this number.
    pub fn line(self, seed: u64, number: u64) -> String {
        let mut random = Random::of(seed, number);
        let time = Form::time(number);
        let thing = *random.pick(&THINGS);
        let level = if random.happens(0.9) { "INFO" } else { *random.pick(&["WARN", "ERROR"]) };
        let request = Random::of(!seed, number / REQUEST_LINES + random.below(REQUEST_LINES));
        let request = uuid::Builder::from_random_bytes({ request }.bytes()).into_uuid();
        match self {
            Form::Access => access_line(&mut random, time, thing),
            Form::Java => {
                let message = match random.below(3) {
                    0 => {
                        format!("Read {thing} {} in {} ms", random.below(99_999), random.below(300))
                    }
                    1 => format!("No cached {thing}:{}", random.below(9_999)),
                    _ => format!("Asking http://{thing}:8080/v2/ (try {})", random.between(1, 3)),
                };
                format!(
                    "{time:.3} {level:>5} 812 --- [nio-8080-exec-{}] org.example.{thing}.Store : \
                     {message} requestId={request}",
                    random.below(20)
                )
            }
            Form::Logfmt => format!(
                "ts={time:.3} level={} caller={thing}.go:{} msg=\"{thing} {}\" \
                 request_id={request} member={} took={:.2}ms",
                level.to_lowercase(),
                random.below(30) * 9,
                random.pick(&["found", "saved", "locked"]),
                random.below(99_999),
                random.exponential(50.0),
            ),
            Form::Json | Form::WideJson => format!(
                "{{\"time\":\"{time:.3}\",\"level\":\"{}\",\"msg\":\"{thing} {}\",\
                 \"request_id\":\"{request}\",\"path\":\"/v2/{thing}/{}\",\"member\":{},\
                 \"took\":{:.2}{}}}",
                level.to_lowercase(),
                random.pick(&["found", "saved", "locked"]),
                random.below(9_000),
                random.below(99_999),
                random.exponential(50.0),
                if self == Form::WideJson { more_members(&mut random) } else { String::new() },
            ),
        }
    }
}

/// Eleven objects of a name, a number and a truth value.
fn more_members(random: &mut Random) -> String {
    let member = |number: u32| {
        format!(
            ",\"part{number}\":{{\"name\":\"{}\",\"count\":{},\"cached\":{}}}",
            random.pick(&THINGS),
            random.below(1_u64 << number),
            random.happens(0.8),
        )
    };
    (1..=11).map(member).collect()
}

fn access_line(random: &mut Random, time: jiff::Timestamp, thing: &str) -> String {
    let [a, b, c] = Random::of(0, random.below(5_000)).bytes();
    let status = if random.happens(0.85) { 200 } else { *random.pick(&[304, 404, 500]) };
    format!(
        "10.{a}.{b}.{c} - - [{}] \"{} /v2/{thing}/{} HTTP/1.1\" {status} {} \
         \"https://store.example/{thing}\" \"Mozilla/5.0 (X11; Linux x86_64; rv:{4}.0) \
         Gecko/20100101 Firefox/{4}.0\"",
        time.strftime("%d/%b/%Y:%H:%M:%S +0000"),
        random.pick(&["GET", "GET", "POST"]),
        random.below(9_000),
        random.below(30_000),
        random.between(120, 140),
    )
}
