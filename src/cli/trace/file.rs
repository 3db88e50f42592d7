//! `needle trace -o html` and `-o otlp`: prints the file that the server makes of a journey.

use std::sync::LazyLock;

use clap::ValueEnum;
use clap::builder::PossibleValue;

use crate::cli::arguments::Format;
use crate::cli::client::{Client, path_segment};
use crate::terminal::{Color, Output, visible_lines};

/// A format of a journey.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TraceFormat {
    Records(Format),
    Html,
    Otlp,
}

impl ValueEnum for TraceFormat {
    fn value_variants<'a>() -> &'a [TraceFormat] {
        static ALL: LazyLock<Vec<TraceFormat>> = LazyLock::new(|| {
            let of_records = Format::value_variants().iter().copied().map(TraceFormat::Records);
            of_records.chain([TraceFormat::Html, TraceFormat::Otlp]).collect()
        });
        &ALL
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        match self {
            TraceFormat::Records(format) => format.to_possible_value(),
            TraceFormat::Html => {
                Some(PossibleValue::new("html").help("One page that opens without a server"))
            }
            TraceFormat::Otlp => {
                Some(PossibleValue::new("otlp").help("All records as OTLP; `needle send` reads it"))
            }
        }
    }
}

/// Prints the file of a journey. `format` is its name in the API.
pub(super) fn print(
    client: &Client,
    id: &str,
    format: &str,
    options: &[(&'static str, String)],
) -> anyhow::Result<()> {
    let path = format!("/api/v1/journey/{}/export", path_segment(id));
    let file = client.download(&path, &[options, &[("format", format.to_owned())]].concat())?;
    let mut output = Output::stdout(Color::Never);
    if output.terminal {
        output.bytes(visible_lines(&String::from_utf8_lossy(&file)).as_bytes())?;
    } else {
        output.bytes(&file)?;
    }
    Ok(output.flush()?)
}
