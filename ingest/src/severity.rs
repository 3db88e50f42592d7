//! Levels as loggers write them: words, letters, and numbers on the scale of each logger.

use needle_storage::model::Severity;

/// The severity of a level word: an English one in any case, or a translated one.
pub(crate) fn severity_of_word(word: &str) -> Option<Severity> {
    let word = word.trim().trim_matches(['[', ']', '<', '>']);
    severity_of_english(word).or_else(|| severity_of_translation(word))
}

fn severity_of_english(word: &str) -> Option<Severity> {
    const WORD_BYTES_MAX: usize = 13;
    // Go's slog counts from the nearest level: `ERROR+2`.
    let word = word
        .split_once(['+', '-'])
        .filter(|(_, steps)| steps.parse::<u8>().is_ok())
        .map_or(word, |(word, _)| word);
    let mut buffer = [0; WORD_BYTES_MAX];
    let lower = buffer.get_mut(..word.len())?;
    lower.copy_from_slice(word.as_bytes());
    lower.make_ascii_lowercase();
    // `DEBUG2`: the finer steps of OpenTelemetry and PostgreSQL.
    let (word, step) = match lower {
        [letters @ .., digit @ b'2'..=b'5'] => (&*letters, (*digit - b'1').min(3)),
        letters => (&*letters, 0),
    };
    let base = match word {
        b"trace" | b"trc" | b"trce" | b"finest" | b"finer" | b"verbose" | b"verb" | b"vrb"
        | b"silly" | b"spam" => Severity::TRACE,
        b"debug" | b"dbg" | b"dbug" | b"debg" | b"deb" | b"fine" | b"config" => Severity::DEBUG,
        b"info" | b"inf" | b"information" | b"informational" | b"log" | b"audit" | b"success"
        | b"note" | b"system" | b"default" => Severity::INFO,
        b"notice" | b"ntc" => Severity(10),
        b"warn" | b"warning" | b"wrn" | b"warnin" => Severity::WARN,
        b"error" | b"err" | b"eror" | b"erro" | b"severe" | b"fail" | b"failure" => Severity::ERROR,
        b"critical" | b"crit" | b"crt" => Severity(18),
        b"alert" => Severity(19),
        b"fatal" | b"ftl" | b"emerg" | b"emergency" | b"panic" | b"dpanic" | b"pnc" => {
            Severity::FATAL
        }
        _ => return None,
    };
    Some(Severity(base.0 + step))
}

/// The levels of `java.util.logging` (`sun.util.logging.resources.logging` of JDK 17) and of
/// PostgreSQL (the message catalogs of version 15) in other languages.
///
/// Both write them in capitals, and only so are they levels: "Fehler" and "grave" begin sentences.
/// Translations of the levels below info are left out where they are everyday words (`FIN`,
/// `BUONO`, `配置`), or also begin the detail of a PostgreSQL message (`詳細`).
fn severity_of_translation(word: &str) -> Option<Severity> {
    Some(match word {
        "FEINER" | "AM FEINSTEN" | "MUY DETALLADO" | "MÁS DETALLADO" | "PLUS PRÉCIS"
        | "LE PLUS PRÉCIS" | "MAIS DETALHADO" | "O MAIS DETALHADO" | "FINARE" | "FINASTE" => {
            Severity::TRACE
        }
        "最も詳細" | "보다 미세" | "가장 미세" => Severity::TRACE,
        "较详细" | "非常详细" | "較詳細" | "最詳細" => Severity::TRACE,
        "FEIN" | "KONFIGURATION" | "DETALLADO" | "PRÉCIS" | "CONFIGURAZIONE" | "DETALHADO"
        | "CONFIGURAÇÃO" | "KONFIG" => Severity::DEBUG,
        "ОТЛАДКА" | "НАЛАГОДЖЕННЯ" => Severity::DEBUG,
        "미세" | "디버그" | "详细" | "调试" => Severity::DEBUG,
        "INFORMACIÓN" | "INFOS" | "INFORMAZIONI" | "INFORMAÇÕES" | "LOGG" => Severity::INFO,
        "ИНФОРМАЦИЯ" | "СООБЩЕНИЕ" => Severity::INFO,
        "ІНФОРМАЦІЯ" | "ЗАПИСУВАННЯ" => Severity::INFO,
        "情報" | "정보" | "로그" | "信息" | "資訊" | "日志" => Severity::INFO,
        "HINWEIS" | "NOTIFICA" | "NOTIS" | "알림" | "注意" => Severity(10),
        "ЗАМЕЧАНИЕ" | "ПОВІДОМЛЕННЯ" => Severity(10),
        "WARNUNG" | "ADVERTENCIA" | "AVERTISSEMENT" | "ATTENTION" | "AVVERTENZA" | "ATTENZIONE"
        | "ADVERTÊNCIA" | "VARNING" | "警告" | "경고" => Severity::WARN,
        "ПРЕДУПРЕЖДЕНИЕ" | "ПОПЕРЕДЖЕННЯ" => Severity::WARN,
        "SCHWERWIEGEND" | "FEHLER" | "GRAVE" | "ERREUR" | "ERRORE" | "ALLVARLIG" | "FEL" => {
            Severity::ERROR
        }
        "ОШИБКА" | "ПОМИЛКА" => Severity::ERROR,
        "重大" | "심각" | "오류" | "严重" | "嚴重" | "错误" => Severity::ERROR,
        "FATALE" | "FATALT" | "PANIK" | "PANICO" | "치명적오류" | "손상" => Severity::FATAL,
        "ВАЖНО" | "ПАНИКА" | "ФАТАЛЬНО" | "ПАНІКА" => Severity::FATAL,
        "致命错误" | "比致命错误还过分的错误" => Severity::FATAL,
        _ => return None,
    })
}

/// The initials that glog, klog, Android and Ruby write for levels.
pub(crate) fn severity_of_letter(letter: u8) -> Option<Severity> {
    Some(match letter.to_ascii_uppercase() {
        b'T' | b'V' => Severity::TRACE,
        b'D' => Severity::DEBUG,
        b'I' => Severity::INFO,
        b'N' => Severity(10),
        b'W' => Severity::WARN,
        b'E' => Severity::ERROR,
        b'C' => Severity(18),
        b'F' => Severity::FATAL,
        _ => return None,
    })
}

/// What the numbers of a level mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scale {
    /// 0 emergency to 7 debug (RFC 5424, table 2); with a facility eight times as much before it.
    Syslog,
    /// 10 trace, 20 debug, 30 info, 40 warn, 50 error, 60 fatal: pino, bunyan.
    Pino,
    /// 10 debug, 20 info, 30 warning, 40 error, 50 critical.
    Python,
    /// 100 debug, 200 info, 250 notice, 300 warning, 400 error, 500 critical, 550 alert, 600
    /// emergency.
    Monolog,
    /// 100 debug, 200 info, 300 notice, 400 warning, 500 error, 600 critical, 700 alert, 800
    /// emergency.
    GoogleCloud,
    /// 0 trace to 5 critical: Serilog and Microsoft.Extensions.Logging.
    DotNet,
    /// 1 critical, 2 error, 3 warning, 4 information, 5 verbose.
    Windows,
    /// 0 verbose, 1 information, 2 warning, 3 error, 4 critical: Azure's Application Insights.
    AppInsights,
    /// 1 to 24.
    OpenTelemetry,
    /// 500 fine, 800 info, 900 warning, 1000 severe.
    JavaUtil,
    /// 5,000 trace, 10,000 debug, 20,000 info, 30,000 warn, 40,000 error.
    Logback,
    /// 0 debug, 1 info, 2 warning, 3 error, 4 fatal: Nextcloud and ownCloud.
    Nextcloud,
    /// A small number, and no key that tells its scale. It is read as syslog's from 3 on. Most
    /// other scales count upwards from debug, so 0 to 2 are no level.
    Unknown,
}

impl Scale {
    /// The scale of a number under `key`, told by the keys that stand beside it.
    pub(crate) fn of(key: &str, number: i64, has: impl Fn(&str) -> bool) -> Scale {
        let has_any = |keys: &[&str]| keys.iter().any(|key| has(key));
        let key = key.to_ascii_lowercase();
        match (key.rsplit('.').next().unwrap_or_default(), number) {
            ("severity_number" | "severitynumber", _) => Scale::OpenTelemetry,
            ("severitylevel", 0..=4) => Scale::AppInsights,
            ("levelno", _) => Scale::Python,
            ("priority" | "syslog_severity" | "code" | "syslog_severity_code", _) => Scale::Syslog,
            _ if key.ends_with("system.level") => Scale::Windows,
            (_, 2_000..) => Scale::Logback,
            (_, 0..=6)
                if has_any(&[
                    "@t",
                    "@mt",
                    "MessageTemplate",
                    "Category",
                    "CategoryName",
                    "EventId",
                    "SourceContext",
                ]) =>
            {
                Scale::DotNet
            }
            (_, 0..=4) if has("reqId") && has_any(&["remoteAddr", "app"]) => Scale::Nextcloud,
            (name, 0..=9)
                if name == "severity"
                    || key.contains("syslog")
                    || has_any(&["short_message", "full_message", "facility"]) =>
            {
                Scale::Syslog
            }
            (_, 0..=9) => Scale::Unknown,
            (_, ..=50)
                if has_any(&[
                    "funcName",
                    "lineno",
                    "levelname",
                    "pathname",
                    "threadName",
                    "taskName",
                    "processName",
                ]) =>
            {
                Scale::Python
            }
            (_, ..=99) => Scale::Pino,
            ("severity", _) => Scale::GoogleCloud,
            (_, 700..)
                if has_any(&["logger", "loggerName", "class", "sequence", "millis", "thread"]) =>
            {
                Scale::JavaUtil
            }
            (_, 601..=800) => Scale::GoogleCloud,
            (_, 801..) => Scale::JavaUtil,
            _ => Scale::Monolog,
        }
    }

    /// The severity of a number; none where the scale has no such level.
    pub(crate) fn severity(self, number: i64) -> Option<Severity> {
        const T: Severity = Severity::TRACE;
        const D: Severity = Severity::DEBUG;
        const I: Severity = Severity::INFO;
        const N: Severity = Severity(10);
        const W: Severity = Severity::WARN;
        const E: Severity = Severity::ERROR;
        const C: Severity = Severity(18);
        const A: Severity = Severity(19);
        const F: Severity = Severity::FATAL;
        let number = u32::try_from(number).ok()?;
        // From which number on which severity holds.
        let steps: &[(u32, Severity)] = match self {
            Scale::Syslog if number < 192 && !matches!(number, 8 | 9) => {
                return [F, A, C, E, W, N, I, D].get(number as usize % 8).copied();
            }
            Scale::Unknown if number >= 3 => return Scale::Syslog.severity(number.into()),
            Scale::Syslog | Scale::Unknown => return None,
            Scale::Nextcloud => return [D, I, W, E, F].get(number as usize).copied(),
            Scale::OpenTelemetry => {
                return u8::try_from(number)
                    .ok()
                    .filter(|number| (1..=24).contains(number))
                    .map(Severity);
            }
            Scale::DotNet => return [T, D, I, W, E, F].get(number as usize).copied(),
            Scale::AppInsights => return [T, I, W, E, C].get(number as usize).copied(),
            Scale::Windows => return [I, C, E, W, I, T].get(number as usize).copied(),
            // A battery at 87 is not fatal.
            Scale::Pino if number >= 70 => return None,
            Scale::Pino => &[(10, T), (20, D), (30, I), (40, W), (50, E), (60, F)],
            Scale::Python => &[(1, T), (10, D), (20, I), (30, W), (40, E), (50, C)],
            Scale::Monolog => {
                &[(100, D), (200, I), (250, N), (300, W), (400, E), (500, C), (550, A), (600, F)]
            }
            Scale::GoogleCloud => {
                &[(100, D), (200, I), (300, N), (400, W), (500, E), (600, C), (700, A), (800, F)]
            }
            Scale::JavaUtil => &[(300, T), (500, D), (800, I), (900, W), (1000, E)],
            Scale::Logback => {
                &[(5_000, T), (10_000, D), (20_000, I), (30_000, W), (40_000, E), (50_000, F)]
            }
        };
        steps.iter().rev().find(|(from, _)| number >= *from).map(|(_, severity)| *severity)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_scale_of_a_number_is_told_by_what_stands_beside_it() {
        let cases: [(&str, i64, &[&str], u8); 22] = [
            ("level", 30, &["pid", "hostname"], 9),
            ("level", 35, &[], 9),
            ("level", 60, &[], 21),
            ("level", 3, &["short_message"], 17),
            ("level", 0, &["short_message"], 21),
            ("level", 1, &["reqId", "app"], 9),
            ("level", 4, &["reqId", "remoteAddr"], 21),
            ("level", 6, &[], 9),
            ("severity", 1, &[], 19),
            ("PRIORITY", 6, &[], 9),
            ("level", 30, &["funcName"], 13),
            ("levelno", 40, &[], 17),
            ("level", 400, &["channel"], 17),
            ("level", 250, &[], 10),
            ("severity", 400, &[], 13),
            ("severity", 500, &[], 17),
            ("severity", 3, &[], 17),
            ("Level", 4, &["MessageTemplate"], 17),
            ("Event.System.Level", 2, &[], 17),
            ("level_value", 40_000, &[], 17),
            ("severityNumber", 13, &[], 13),
            ("level", 1000, &["loggerName"], 17),
        ];
        for (key, number, beside, severity) in cases {
            let scale = Scale::of(key, number, |key| beside.contains(&key));
            assert_eq!(
                scale.severity(number),
                Some(Severity(severity)),
                "{key} {number} beside {beside:?}"
            );
        }
        for number in [0, 1, 2, 8, -1] {
            assert_eq!(Scale::of("level", number, |_| false).severity(number), None);
        }
    }

    #[test]
    fn words_of_common_loggers_are_levels() {
        for (word, severity) in [
            ("Information", 9),
            ("SEVERE", 17),
            ("fail", 17),
            ("DEBUG2", 6),
            ("[WRN]", 13),
            ("crit", 18),
            ("trce", 1),
            ("Fatal", 21),
            ("SCHWERWIEGEND", 17),
            ("[WARNUNG]", 13),
            ("GRAVE", 17),
            ("INFORMACIÓN", 9),
            ("ВАЖНО", 21),
            ("严重", 17),
            ("警告", 13),
        ] {
            assert_eq!(severity_of_word(word), Some(Severity(severity)), "{word}");
        }
        for word in ["hello", "", "2", "errors", "informationally", "grave", "Attention", "FIN"] {
            assert_eq!(severity_of_word(word), None, "{word}");
        }
    }
}
