//! Prints values as `printf` in a template does. The rules are from Go's `fmt/format.go`.

use needle_storage::model::{Number, Scalar};

/// The largest width or precision.
const WIDTH_MAX: usize = 999;
/// The form of Go's `Time.String`.
const TIME_FORMAT: &str = "%Y-%m-%d %H:%M:%S%.f +0000 UTC";

/// Prints values by a format; none if it has an unknown verb, or more verbs than values.
pub(super) fn printed(mut format: &str, values: &[Scalar<'_>]) -> Option<String> {
    let mut values = values.iter();
    let mut result = String::new();
    while let Some((text, rest)) = format.split_once('%') {
        let (options, behind) = rest.split_once(['%', 's', 'v', 'd', 'f'])?;
        result.push_str(text);
        match rest[options.len()..].chars().next()? {
            '%' => result.push('%'),
            letter => result.push_str(&Verb::parse(options, letter)?.print(values.next()?)?),
        }
        format = behind;
    }
    Some(result + format)
}

/// The form of one value, such as `%-8.2f`.
struct Verb<'f> {
    flags: &'f str,
    width: usize,
    precision: Option<usize>,
    letter: char,
}

impl Verb<'_> {
    /// Reads what stands between `%` and the letter.
    fn parse(options: &str, letter: char) -> Option<Verb<'_>> {
        let size = |digits: &str| match digits {
            "" => Some(0),
            _ => digits.parse().ok().filter(|size| *size <= WIDTH_MAX),
        };
        let sizes = options.trim_start_matches(['-', '+', '0']);
        let (width, precision) = match sizes.split_once('.') {
            Some((width, precision)) => (size(width)?, Some(size(precision)?)),
            None => (size(sizes)?, None),
        };
        Some(Verb { flags: options.strip_suffix(sizes)?, width, precision, letter })
    }

    /// Prints a value, with its type if the letter does not fit (`badVerb` in `fmt/print.go`).
    fn print(&self, value: &Scalar<'_>) -> Option<String> {
        let (type_name, fitting, text) = match value {
            Scalar::Number(Number::Int(number)) => ("int64", 'd', self.integer(*number)),
            Scalar::Number(Number::Double(number)) => ("float64", 'f', self.double(*number)?),
            Scalar::Bool(truth) => ("bool", 'v', self.padded("", &truth.to_string(), true)),
            Scalar::Time(nanos) => {
                let time = jiff::Timestamp::from_nanosecond((*nanos).into()).ok()?;
                ("time.Time", 's', self.text(&time.strftime(TIME_FORMAT).to_string()))
            }
            other => ("string", 's', self.text(&other.text()?)),
        };
        let fits = ['v', fitting].contains(&self.letter);
        Some(if fits { text } else { format!("%!{}({type_name}={text})", self.letter) })
    }

    fn text(&self, text: &str) -> String {
        let cut = self.precision.and_then(|count| text.char_indices().nth(count));
        self.padded("", cut.map_or(text, |(end, _)| &text[..end]), true)
    }

    fn integer(&self, number: i64) -> String {
        if number == 0 && self.precision == Some(0) {
            return self.padded("", "", false);
        }
        let digits = format!("{:01$}", number.unsigned_abs(), self.precision.unwrap_or(0));
        self.padded(self.sign(number < 0), &digits, self.precision.is_none())
    }

    fn double(&self, number: f64) -> Option<String> {
        if number.is_infinite() {
            return Some(self.padded(if number > 0.0 { "+" } else { "-" }, "Inf", false));
        }
        let digits = match self.letter {
            'f' => format!("{:.*}", self.precision.unwrap_or(6), number.abs()),
            _ => shortest(number.abs(), self.precision.map(|digits| digits.max(1)))?,
        };
        Some(self.padded(self.sign(number.is_sign_negative()), &digits, true))
    }

    fn sign(&self, is_negative: bool) -> &'static str {
        match is_negative {
            true => "-",
            false if self.flags.contains('+') && self.letter != 'v' => "+",
            false => "",
        }
    }

    /// Fills a text to the width. Zeros stand behind the sign.
    fn padded(&self, sign: &str, text: &str, allows_zeros: bool) -> String {
        let missing = self.width.saturating_sub(sign.len() + text.chars().count());
        if self.flags.contains('-') {
            [sign, text, &" ".repeat(missing)].concat()
        } else if allows_zeros && self.flags.contains('0') {
            [sign, &"0".repeat(missing), text].concat()
        } else {
            [&" ".repeat(missing), sign, text].concat()
        }
    }
}

/// Prints a double by `%v`, rounded to some digits. It has an exponent if it is below 0.0001, or
/// has more digits before its point, by default six (`%g` in Go's `strconv/ftoa.go`).
fn shortest(mut number: f64, digits: Option<usize>) -> Option<String> {
    if let Some(digits) = digits {
        let rounded: f64 = format!("{number:.*e}", digits - 1).parse().ok()?;
        number = rounded.min(f64::MAX);
    }
    let scientific = format!("{number:e}");
    let (mantissa, exponent) = scientific.split_once('e')?;
    let exponent: i64 = exponent.parse().ok()?;
    let is_plain = (-4..digits.unwrap_or(6) as i64).contains(&exponent);
    Some(if is_plain { number.to_string() } else { format!("{mantissa}e{exponent:+03}") })
}
