//! Finds the calls in a template, and what they read.
//!
//! One pass splits the actions into tokens, and notes each function with its arguments. Nothing is evaluated, so a name
//! that the template computes is unknown.

use serde::{Deserialize, Serialize};

use super::TaskModel;
use crate::fsm::table::RowKey;
use crate::rows::Row;
use crate::types::JobKey;

/// A `template` block.
#[derive(Clone, Copy)]
pub(crate) struct TemplateModel<'r>(&'r Row);

/// A call of a function in a template.
#[derive(Debug, PartialEq)]
pub(crate) struct TemplateCall<'r> {
    pub function: &'r str,
    /// An argument is `None` unless it is a literal string. A value from a pipe is the last argument.
    arguments: Vec<Option<&'r str>>,
}

/// The kind of thing that a call reads from outside its task. Ledgers store this type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum InputKind {
    ConsulKey,
    ConsulKeyPrefix,
    ConsulService,
    NomadService,
    Variable,
    VariablePrefix,
    VaultSecret,
}

/// An input that a template names with a literal string.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TemplateInput<'r> {
    pub kind: InputKind,
    /// The name as it is written, with any tag or datacenter. It can contain a secret.
    pub query: &'r str,
}

impl InputKind {
    pub fn is_in_consul(self) -> bool {
        matches!(self, InputKind::ConsulKey | InputKind::ConsulKeyPrefix | InputKind::ConsulService)
    }
}

impl<'r> TemplateCall<'r> {
    pub fn reads(&self) -> Option<InputKind> {
        Some(match self.function {
            "key" | "keyExists" | "keyOrDefault" => InputKind::ConsulKey,
            "ls" | "safeLs" | "tree" | "safeTree" => InputKind::ConsulKeyPrefix,
            "service" | "services" | "connect" => InputKind::ConsulService,
            "nomadService" | "nomadServices" => InputKind::NomadService,
            "nomadVar" | "nomadVarExists" => InputKind::Variable,
            "nomadVarList" | "nomadVarListSafe" => InputKind::VariablePrefix,
            "secret" | "secrets" | "pkiCert" => InputKind::VaultSecret,
            _ => return None,
        })
    }

    /// Returns what the call reads, if a literal string names it. No other argument leaves this module, because the
    /// others can be defaults or data to write.
    pub fn input(&self) -> Option<TemplateInput<'r>> {
        let kind = self.reads()?;
        let query = match (kind, &self.arguments[..]) {
            (InputKind::NomadService, [_count, _hash_key, name]) => *name,
            (_, arguments) => *arguments.first()?,
        };
        Some(TemplateInput { kind, query: query.filter(|query| !query.is_empty())? })
    }
}

impl TemplateInput<'_> {
    pub fn variable(self, job: &JobKey) -> Option<RowKey> {
        (self.kind == InputKind::Variable).then(|| variable_key(self.query, job))
    }
}

/// Reads `path`, `path@namespace` or `path@namespace.region`. Slashes at either end of the path have no effect, and
/// neither have repeated ones.
pub(crate) fn variable_key(text: &str, job: &JobKey) -> RowKey {
    let (path, location) = text.split_once('@').unwrap_or((text, ""));
    let path = path.split('/').filter(|part| !part.is_empty()).collect::<Vec<_>>().join("/");
    match location.split('.').next() {
        None | Some("") => RowKey::new(job.namespace.clone(), path),
        Some(namespace) => RowKey::new(namespace, path),
    }
}

impl<'r> TaskModel<'r> {
    pub fn templates(self) -> impl Iterator<Item = TemplateModel<'r>> {
        self.row().list("Templates").iter().map(TemplateModel)
    }

    /// Returns the variables that the task's templates name with literal strings.
    pub fn variables_read(self, job: &JobKey) -> Vec<RowKey> {
        self.variables_of(job, |_| true)
    }

    /// Returns the variables whose changes reach an allocation in which the task has already started.
    pub fn variables_watched(self, job: &JobKey) -> Vec<RowKey> {
        self.variables_of(job, TemplateModel::watches_inputs)
    }

    /// Returns the variables of the templates that restart the task when they change.
    pub fn variables_that_restart(self, job: &JobKey) -> Vec<RowKey> {
        self.variables_of(job, TemplateModel::restarts_task)
    }

    fn variables_of(self, job: &JobKey, is_chosen: fn(TemplateModel<'r>) -> bool) -> Vec<RowKey> {
        let chosen = self.templates().filter(|template| is_chosen(*template));
        chosen.flat_map(TemplateModel::inputs).filter_map(|input| input.variable(job)).collect()
    }
}

impl<'r> TemplateModel<'r> {
    /// The field that holds the text of a template.
    pub const TEXT: &'static str = "EmbeddedTmpl";

    /// Views a block as a template. Any other kind of block has no text, and therefore no calls.
    pub fn of(block: &'r Row) -> Self {
        TemplateModel(block)
    }

    /// Returns false for a template with `once`, which is rendered before the task's first start in an allocation, and
    /// not again at a restart.
    pub fn watches_inputs(self) -> bool {
        self.0["Once"] != Row::Bool(true)
    }

    pub fn restarts_task(self) -> bool {
        self.watches_inputs() && self.0.text("ChangeMode") == "restart"
    }

    pub fn inputs(self) -> impl Iterator<Item = TemplateInput<'r>> {
        self.calls().into_iter().filter_map(|call| call.input())
    }

    /// Returns every call, in the order of the text.
    pub fn calls(self) -> Vec<TemplateCall<'r>> {
        let delimiter = |field, default| match self.0.text(field) {
            "" => default,
            custom => custom,
        };
        let left = delimiter("LeftDelim", "{{");
        let right = delimiter("RightDelim", "}}");
        let mut reader = CallReader::default();
        let mut text = self.0.text(Self::TEXT);
        while let Some((_, action)) = text.split_once(left) {
            text = action;
            while !text.starts_with(right)
                && let Some((token, rest)) = next_token(text)
            {
                reader.take(token);
                text = rest;
            }
            text = text.strip_prefix(right).unwrap_or(text);
            reader.end_command();
            reader.enclosing.clear();
        }
        reader.calls
    }
}

enum Token<'r> {
    Function(&'r str),
    Literal(&'r str),
    /// A number, a character, a field or a variable.
    OtherValue,
    Pipe,
    Open,
    Close,
    Assignment,
    /// A space, a comment, a keyword or other punctuation.
    Ignored,
}

const KEYWORDS: [&str; 10] = ["block", "break", "continue", "define", "else", "end", "if", "range", "template", "with"];

/// Returns the first token and the text after it. A comment or a string can contain delimiters.
fn next_token(text: &str) -> Option<(Token<'_>, &str)> {
    if let Some(comment) = text.strip_prefix("/*") {
        return Some((Token::Ignored, comment.split_once("*/").map_or("", |(_, rest)| rest)));
    }
    let mut letters = text.chars();
    let first = letters.next()?;
    let rest = letters.as_str();
    Some(match first {
        '"' | '`' | '\'' => quoted(first, rest),
        '|' => (Token::Pipe, rest),
        '(' => (Token::Open, rest),
        // A field of the result belongs to the same argument, as in `(nomadVar "a").id`.
        ')' => (Token::Close, rest.trim_start_matches(is_in_word)),
        '=' => (Token::Assignment, rest),
        _ if first == '$' || is_in_word(first) => {
            let rest = rest.trim_start_matches(is_in_word);
            let token = match text.strip_suffix(rest)? {
                "true" | "false" | "nil" => Token::OtherValue,
                word if KEYWORDS.contains(&word) => Token::Ignored,
                word if first.is_alphabetic() => Token::Function(word),
                _ => Token::OtherValue,
            };
            (token, rest)
        }
        _ => (Token::Ignored, rest),
    })
}

fn is_in_word(letter: char) -> bool {
    letter.is_alphanumeric() || matches!(letter, '_' | '.')
}

/// Reads a quoted string, and returns its token and the text after it. `text` follows the opening quote.
fn quoted(quote: char, text: &str) -> (Token<'_>, &str) {
    let mut is_escaped = false;
    let closes = |letter| {
        let closes = letter == quote && !is_escaped;
        is_escaped = letter == '\\' && !is_escaped && quote != '`';
        closes
    };
    match text.split_once(closes) {
        // No name has a space. Where a quote was forgotten, such a string runs on into the secret text around the
        // action.
        Some((content, rest)) if quote == '\'' || content.contains(|c: char| c.is_whitespace() || c == '}') => {
            (Token::OtherValue, rest)
        }
        Some((content, rest)) => (Token::Literal(content), rest),
        None => (Token::OtherValue, ""),
    }
}

/// One command of a pipeline.
#[derive(Default)]
struct Command<'r> {
    head: Option<CommandHead<'r>>,
    /// The head of the previous command.
    piped: Option<CommandHead<'r>>,
}

#[derive(Clone, Copy)]
enum CommandHead<'r> {
    /// The position of the call in [`CallReader::calls`].
    Call(usize),
    Value(Option<&'r str>),
}

impl<'r> CommandHead<'r> {
    fn literal(self) -> Option<&'r str> {
        if let CommandHead::Value(literal) = self { literal } else { None }
    }
}

/// Collects the calls and their arguments from the tokens of a template.
#[derive(Default)]
struct CallReader<'r> {
    calls: Vec<TemplateCall<'r>>,
    current: Command<'r>,
    /// The commands that wait for a closing parenthesis.
    enclosing: Vec<Command<'r>>,
}

impl<'r> CallReader<'r> {
    fn take(&mut self, token: Token<'r>) {
        match token {
            Token::Function(function) => {
                match self.current.head {
                    None => self.current.head = Some(CommandHead::Call(self.calls.len())),
                    Some(_) => self.add_value(None),
                }
                self.calls.push(TemplateCall { function, arguments: Vec::new() });
            }
            Token::Literal(text) => self.add_value(Some(text)),
            Token::OtherValue => self.add_value(None),
            Token::Pipe => self.current.piped = self.end_command(),
            Token::Open => self.enclosing.push(std::mem::take(&mut self.current)),
            Token::Close => {
                let inner = self.end_command();
                self.current = self.enclosing.pop().unwrap_or_default();
                self.add_value(inner.and_then(CommandHead::literal));
            }
            Token::Assignment => self.current = Command::default(),
            Token::Ignored => {}
        }
    }

    /// Makes a value the head of the current command, or the next argument if that head is a call.
    fn add_value(&mut self, literal: Option<&'r str>) {
        if let CommandHead::Call(position) = *self.current.head.get_or_insert(CommandHead::Value(literal))
            && let Some(call) = self.calls.get_mut(position)
        {
            call.arguments.push(literal);
        }
    }

    /// Passes any piped value to the current command as its last argument, and returns the command's head.
    fn end_command(&mut self) -> Option<CommandHead<'r>> {
        if let Some(piped) = self.current.piped {
            self.add_value(piped.literal());
        }
        std::mem::take(&mut self.current).head
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn block(text: &str) -> Row {
        Row::from(json!({"EmbeddedTmpl": text}))
    }

    #[test]
    fn only_a_function_in_an_action_is_a_call() {
        let calls_key = |block: Row| TemplateModel(&block).calls().iter().any(|call| call.function == "key");
        for text in [r#"a={{ key "a" }}"#, "{{key `a`}}", r#"{{ "a" | key }}"#, r#"{{ with (key (print "a" $b)) }}"#] {
            assert!(calls_key(block(text)), "{text}");
        }
        for text in [r#"key "a" {{ env "b" }}"#, r#"{{ env "my key" }}"#, "{{ $key }}{{ .key }}", "{{/* key */}}"] {
            assert!(!calls_key(block(text)), "{text}");
        }
        for text in [r#"{{- /* {{ key "a" }} */ -}}"#, r#"{{ print "}} {{ key }}" }}"#, "{{ é", "{{ `key"] {
            assert!(!calls_key(block(text)), "{text}");
        }
        let with_brackets = |text| Row::from(json!({"EmbeddedTmpl": text, "LeftDelim": "[[", "RightDelim": "]]"}));
        assert!(calls_key(with_brackets("[[ key `a` ]]")) && !calls_key(with_brackets("{{ key `a` }}")));
    }

    #[test]
    fn only_a_literal_name_is_an_input() {
        for (text, expected) in [
            (r#"{{ keyOrDefault "a" "sesame" }} {{ "sesame" | keyOrDefault "b" }}"#, "a b"),
            (r#"{{ keyOrDefault $name "sesame" }} {{ secret (print "a") "pin=sesame" }}"#, ""),
            (r#"{{- range $i, $s := service "a" -}} {{ "b" | key | trim }} {{ (nomadVar "c").id }}"#, "a b c"),
            (r#"{{ "sesame" | sha256Hex | key }} {{ env "A" }} {{ key }} {{ "sesame" }}"#, ""),
            (r#"{{ if eq (key "a") '"' }} {{ else if keyExists ("b") }}"#, "a b"),
            (r#"# nomadVar "a" {{/* {{ nomadVar "b" }} */}} {{ with nomadVar "c" }}"#, "c"),
            (r#"{{ key "a }} sesame {{ key "b" }}"#, ""),
        ] {
            let block = block(text);
            assert_eq!(TemplateModel(&block).inputs().map(|input| input.query).collect::<Vec<_>>().join(" "), expected);
        }
    }

    #[test]
    fn only_a_template_with_the_mode_restart_restarts_its_task() {
        let templates = json!([
            {"ChangeMode": "restart", "EmbeddedTmpl": r#"{{ with nomadVar "a@prod.eu" }}"#},
            {"ChangeMode": "noop", "EmbeddedTmpl": "{{ if nomadVarExists `b` }}"},
        ]);
        let spec = Row::from(json!({"TaskGroups": [{"Name": "g", "Tasks": [{"Name": "t", "Templates": templates}]}]}));
        let task = crate::cluster::model::JobModel::of(&spec).task("g", "t").unwrap();
        let job = JobKey::new("default", "web");
        assert_eq!(task.variables_read(&job), [RowKey::new("prod", "a"), RowKey::new("default", "b")]);
        assert_eq!(task.variables_that_restart(&job), [RowKey::new("prod", "a")]);
    }
}
