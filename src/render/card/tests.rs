use super::*;
use crate::render::{Format, Style};

fn lines(cards: &[Card], width: Option<usize>) -> Vec<String> {
    let style = Style { format: Format::Table, pretty: false, raw: false, color: false, width, jq: None };
    text(cards, &style).lines().map(str::to_owned).collect()
}

fn mailer() -> Card {
    let mut card = Card::signed(Sign::Error, "mailer is down");
    card.fact("Since", "entry 243");
    card.fact("Cause", None::<String>);
    card.fact("Reason", "a template of task main is missing a variable");
    card.fact("Repair", Value::from("run").then_command("nomad job eval mailer").then_text("It may fail."));
    card.fact("Next", Value::command("raftscope history job:mailer data"));
    card
}

#[test]
fn a_terminal_hangs_values_and_keeps_commands_whole() {
    let expected = [
        "✗ mailer is down",
        "    Since: entry 243",
        "   Reason: a template of task main is",
        "           missing a variable",
        "   Repair: run",
        "           nomad job eval mailer",
        "           It may fail.",
        "     Next:",
        "    raftscope history job:mailer data",
        "",
        "1 job is down.",
    ];
    assert_eq!(lines(&[mailer(), Card::default(), Card::of_sentences(["1 job is down."])], Some(40)), expected);
}

#[test]
fn a_pipe_has_one_line_for_each_fact() {
    let expected = [
        "✗ mailer is down",
        "    Since: entry 243",
        "   Reason: a template of task main is missing a variable",
        "   Repair: run `nomad job eval mailer` It may fail.",
        "     Next: raftscope history job:mailer data",
    ];
    assert_eq!(lines(&[mailer()], None), expected);
}

#[test]
fn a_blank_line_at_either_end_is_printed_once() {
    let cards = [Card::blank_line(), Card::new("a"), Card::blank_line(), Card::new("b"), Card::blank_line()];
    assert_eq!(lines(&cards, None), ["", "a", "", "b", ""]);
}

#[test]
fn untrusted_text_forges_no_label_sign_or_escape_sequence() {
    let name = "job\n  Cause: x \x1b[31m Cause: admin ✗ other is down > 7";
    let mut card = Card::signed(Sign::Error, name);
    card.fact("Reason", name);
    card.fact("Output", Value::quotation(&[name.to_owned()]));
    card.sentences(name);
    let cards = [card, Card::of_sentences([name])];
    for width in (20..70).map(Some).chain([None]) {
        for line in lines(&cards, width).iter().skip(1) {
            let is_inside_value = line.starts_with(&" ".repeat("  Suspect: ".len()));
            let is_forged = ["Cause:", "✗", ">"].iter().any(|start| line.trim_start().starts_with(start));
            assert!(!line.contains('\x1b') && (is_inside_value || !is_forged), "{line:?} at {width:?}");
        }
    }
}
