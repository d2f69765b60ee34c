//! Declares `--format` and the related options, and prints answers in the chosen format.

use std::io::{BufWriter, IsTerminal, Write};

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{ArgMatches, Args, ValueEnum};
use raftscope::cluster::words::times;
use raftscope::entry::redact::Redactor;
use raftscope::error::Error;
use raftscope::query::history::SecretValues;
use raftscope::render::card::{self, Card};
use raftscope::render::table::StreamedRow;
use raftscope::render::{self, Field, Format, JsonRow, RowWriter, Style};
use raftscope::replay::Replay;
use raftscope::support::jq::Program;
use serde::Serialize;

use crate::cli::args::flags::group;
use crate::cli::output::json_out::JsonOut;
use crate::cli::output::pager::{self, Out};
use crate::cli::output::terminal::{self, Reporter};

#[derive(Args, Default)]
struct OutputFlags {
    /// Print the answer in this format.
    #[arg(long, value_name = "FORMAT", value_parser = formats(is_general), ignore_case = true)]
    format: Option<FormatChoice>,
    /// This is short for --format json.
    #[arg(long, conflicts_with = "format")]
    json: bool,
    /// Indent JSON.
    #[arg(long)]
    pretty: bool,
    /// Apply this jq expression to the JSON document, or to each row with --format ndjson, and print the result.
    #[arg(long, value_name = "EXPR", allow_hyphen_values = true)]
    jq: Option<String>,
    /// Print strings from --jq without quotes.
    #[arg(short = 'r', long, requires = "jq")]
    raw_output: bool,
    /// Show tokens, keys, environments and other secrets.
    #[arg(long)]
    unsafe_show_secrets: bool,
    /// Do not send long output through $RAFTSCOPE_PAGER, $PAGER or less.
    #[arg(long)]
    no_pager: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FormatChoice {
    Rows(Format),
    Prometheus,
}

/// Returns true for a format that suits any rows. SARIF and JUnit are only for an audit.
fn is_general(format: Format) -> bool {
    !matches!(format, Format::Sarif | Format::Junit)
}

fn format_names(is_offered: fn(Format) -> bool) -> impl Iterator<Item = PossibleValue> {
    Format::value_variants().iter().filter(move |format| is_offered(**format)).filter_map(ValueEnum::to_possible_value)
}

pub fn formats(is_offered: fn(Format) -> bool) -> impl TypedValueParser<Value = FormatChoice> {
    PossibleValuesParser::new(format_names(is_offered))
        .try_map(|name| Format::from_str(&name, true).map(FormatChoice::Rows))
}

pub fn formats_and_metrics() -> impl TypedValueParser<Value = FormatChoice> {
    let metrics = PossibleValue::new("prometheus").help("Metrics in Prometheus's text format");
    PossibleValuesParser::new(format_names(is_general).chain([metrics]))
        .map(|name| Format::from_str(&name, true).map_or(FormatChoice::Prometheus, FormatChoice::Rows))
}

#[derive(Debug)]
pub struct Output {
    pub style: Style,
    pub show_secrets: bool,
    /// True with `--format prometheus`. The style is then that of a table.
    pub wants_metrics: bool,
    /// True if no option has chosen the format.
    is_default: bool,
}

group!(OutputFlags => Output);

impl Output {
    fn from_flags(flags: OutputFlags, matches: &ArgMatches) -> Result<Self, String> {
        let compile = |code: &String| Program::compile(code, terminal::plain).map_err(|error| format!("--jq: {error}"));
        let jq = flags.jq.as_ref().map(compile).transpose()?;
        let wants_metrics = flags.format == Some(FormatChoice::Prometheus);
        let asked = match flags.format {
            Some(FormatChoice::Rows(format)) => Some(format),
            Some(FormatChoice::Prometheus) => Some(Format::Table),
            None => flags.json.then_some(Format::Json),
        };
        let needs_json = flags.pretty || jq.is_some();
        let format = asked.unwrap_or(if needs_json { Format::Json } else { Format::Table });
        let is_json = matches!(format, Format::Json | Format::Ndjson) || (format == Format::Sarif && jq.is_none());
        if needs_json && !is_json {
            let option = if jq.is_some() { "--jq" } else { "--pretty" };
            return Err(format!("{option} needs JSON; leave --format out, or use --format json or ndjson"));
        }
        if format != Format::Table || wants_metrics {
            times::keep_utc();
        }
        if !flags.no_pager {
            pager::allow();
        }
        let color = matches.get_one("color").copied().unwrap_or_default();
        let style = Style {
            format,
            pretty: flags.pretty,
            raw: flags.raw_output,
            color: terminal::use_color(color, std::io::stdout().is_terminal()),
            width: terminal::width(),
            jq,
        };
        let is_default = asked.is_none() && !needs_json;
        Ok(Output { style, show_secrets: flags.unsafe_show_secrets, wants_metrics, is_default })
    }

    /// Uses this format in place of a table, unless an option has chosen one.
    pub fn by_default(&mut self, format: Format) {
        if self.is_default {
            self.style.format = format;
            times::keep_utc();
        }
    }

    /// Says how to get JSON if the default table goes to a pipe or a file.
    pub fn suggest_json(&self, reporter: &Reporter) {
        if self.is_default && !std::io::stdout().is_terminal() {
            reporter.note("this prints a table; for jq, add --json");
        }
    }

    pub fn secret_values(&self) -> SecretValues {
        if self.show_secrets { SecretValues::Shown } else { SecretValues::Hidden }
    }

    pub fn redactor(&self) -> Redactor {
        if self.show_secrets { Redactor::showing() } else { Redactor::hiding() }
    }

    /// Returns a redactor that also hides the credentials among the variables that these replays have read so far.
    pub fn redactor_for(&self, replays: &[&Replay]) -> Redactor {
        let mut redactor = self.redactor();
        for replay in replays {
            redactor.learn_variables(|variables| variables.learn_replay(replay));
        }
        redactor
    }

    pub fn rows<R: JsonRow + ?Sized>(&self, fields: &'static [Field<R>]) -> RowWriter<'_, R> {
        RowWriter::new(&self.style, fields, self.stdout())
    }

    /// Prints rows that have no table form, as JSON or as CSV. `columns` has the names for CSV, separated by spaces.
    pub fn records<'r, R: JsonRow + 'r>(
        &self,
        columns: &'static str,
        rows: impl IntoIterator<Item = &'r R>,
    ) -> Result<(), Error> {
        let fields: Vec<Field<R>> = columns.split(' ').map(Field::hidden).collect();
        RowWriter::new(&self.style, &fields, self.stdout()).write_all(rows)
    }

    pub fn document(&self, value: &impl Serialize) -> Result<(), Error> {
        let json = serde_json::to_vec(value).map_err(|error| Error::Internal(error.to_string()))?;
        render::document(&self.style, &json, self.stdout())
    }

    pub fn cards(&self, cards: &[Card]) -> Result<(), Error> {
        self.ready_text(&card::text(cards, &self.style))
    }

    /// Begins an answer with the card that introduces its table.
    pub fn caption(&self, card: Card) -> Result<(), Error> {
        self.cards(&[card, Card::blank_line()])
    }

    /// Prints the card that introduces a table after an earlier part of the answer.
    pub fn later_caption(&self, card: Card) -> Result<(), Error> {
        self.cards(&[Card::blank_line(), card, Card::blank_line()])
    }

    /// Prints a row of a command that follows a server, with `last_cell` at its end.
    pub fn streamed_row(&self, row: StreamedRow<'_>, last_cell: &str) -> Result<(), Error> {
        self.ready_text(&row.ending_with(last_cell))
    }

    /// Prints text that is laid out already.
    pub fn ready_text(&self, text: &str) -> Result<(), Error> {
        let mut out = self.stdout();
        out.write_all(text.as_bytes()).and_then(|()| out.flush()).map_err(Error::Output)
    }

    pub fn stdout(&self) -> Box<dyn Write> {
        const BUFFER: usize = 256 * 1024;
        let style = &self.style;
        let prints_raw_strings = style.raw && style.jq.is_some();
        if matches!(style.format, Format::Json | Format::Ndjson | Format::Sarif) && !prints_raw_strings {
            Box::new(BufWriter::with_capacity(BUFFER, JsonOut { is_terminal: style.width.is_some() }))
        } else {
            Box::new(BufWriter::with_capacity(BUFFER, Out))
        }
    }
}

#[derive(Args)]
struct LineOutputFlags {
    /// Print wrong counts and other findings in this format.
    #[arg(long, value_name = "FORMAT", ignore_case = true)]
    #[arg(value_parser = formats(|format| matches!(format, Format::Table | Format::Ndjson)))]
    format: Option<FormatChoice>,
}

/// The output of a command that never ends, and so cannot print a document.
#[derive(Debug)]
pub struct LineOutput(pub Output);

group!(LineOutputFlags => LineOutput);

impl LineOutput {
    fn from_flags(flags: LineOutputFlags, matches: &ArgMatches) -> Result<Self, String> {
        Output::from_flags(OutputFlags { format: flags.format, ..OutputFlags::default() }, matches).map(LineOutput)
    }
}
