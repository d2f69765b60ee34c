//! Parses filter expressions by recursive descent. `or` binds most weakly, then `and`, and then `not`.

use regex_lite::Regex;

use super::{FilterExpression, Names, Selector, Test, literals};

const SYMBOLS: [&str; 9] = ["==", "!=", "(", ")", "{", "}", "[", "]", ","];

/// The maximum nesting of an expression, which limits the parser's recursion.
const MAX_DEPTH: usize = 64;

#[derive(Clone, PartialEq)]
enum Token<'t> {
    /// A symbol, a keyword, a number or a dotted name.
    Bare(&'t str),
    Quoted(String),
    /// Text in double quotes that looks like `"/Meta/owner"`. As a value, it loses its first slash.
    Path(String),
}

impl FilterExpression {
    /// Parses a filter. The error says which part is not understood.
    pub fn parse(text: &str) -> Result<Self, String> {
        let tokens = tokens(text)?;
        let mut parser = Parser { tokens: &tokens };
        let expression = parser.or(0)?;
        if parser.tokens.is_empty() { Ok(expression) } else { Err(parser.expected("`and` or `or`")) }
    }

    fn negated_if(self, is_negated: bool) -> Self {
        if is_negated { FilterExpression::Not(Box::new(self)) } else { self }
    }
}

fn tokens(text: &str) -> Result<Vec<Token<'_>>, String> {
    let mut tokens = Vec::new();
    let mut rest = text.trim_start();
    while let Some(first) = rest.chars().next() {
        let (token, after) = if let Some(symbol) = SYMBOLS.iter().find(|symbol| rest.starts_with(**symbol)) {
            (Token::Bare(symbol), &rest[symbol.len()..])
        } else if let Some(raw) = rest.strip_prefix('`') {
            let (text, after) = raw.split_once('`').ok_or("a ` is not closed")?;
            (Token::Quoted(text.into()), after)
        } else if let Some(quoted) = rest.strip_prefix('"') {
            let mut chars = quoted.chars();
            let text = literals::string(&mut chars).ok_or("a string is not closed, or has an unknown escape")?;
            let source = &quoted[..quoted.len() - chars.as_str().len() - 1];
            (if is_path(source) { Token::Path(text) } else { Token::Quoted(text) }, chars.as_str())
        } else {
            let length = rest.find(|c: char| !c.is_alphanumeric() && !"_./-".contains(c)).unwrap_or(rest.len());
            if length == 0 {
                return Err(format!("unexpected {first:?}"));
            }
            (Token::Bare(&rest[..length]), &rest[length..])
        };
        tokens.push(token);
        rest = after.trim_start();
    }
    Ok(tokens)
}

/// Returns true if the text between two quotes has the form of a JSON pointer.
fn is_path(source: &str) -> bool {
    let Some(parts) = source.strip_prefix('/') else { return false };
    parts.split('/').all(|part| !part.is_empty() && part.chars().all(|c| c.is_alphanumeric() || "-_.~:|".contains(c)))
}

/// Splits a JSON pointer at its slashes, and undoes its escapes.
fn path_parts(text: &str) -> Selector {
    let parts = text.strip_prefix('/').unwrap_or(text).split('/');
    parts.map(|part| part.replace("~1", "/").replace("~0", "~")).collect()
}

/// One side of a comparison. Only the operator after it shows whether it is a selector or a value.
struct Operand {
    value: String,
    selector: Selector,
}

struct Parser<'t> {
    tokens: &'t [Token<'t>],
}

impl Parser<'_> {
    fn expected(&self, wanted: &str) -> String {
        match self.tokens.first() {
            Some(Token::Bare(text)) => format!("expected {wanted} before {text:?}"),
            Some(Token::Quoted(text) | Token::Path(text)) => format!("expected {wanted} before {text:?}"),
            None => format!("expected {wanted} at the end"),
        }
    }

    /// Skips the next token and returns true if it is this keyword or symbol.
    fn take(&mut self, word: &str) -> bool {
        match self.tokens {
            [Token::Bare(first), rest @ ..] if *first == word => {
                self.tokens = rest;
                true
            }
            _ => false,
        }
    }

    fn require(&mut self, word: &str) -> Result<(), String> {
        if self.take(word) { Ok(()) } else { Err(self.expected(&format!("`{word}`"))) }
    }

    fn or(&mut self, depth: usize) -> Result<FilterExpression, String> {
        let mut parts = vec![self.and(depth)?];
        while self.take("or") {
            parts.push(self.and(depth)?);
        }
        Ok(FilterExpression::Or(parts))
    }

    fn and(&mut self, depth: usize) -> Result<FilterExpression, String> {
        let mut parts = vec![self.unary(depth)?];
        while self.take("and") {
            parts.push(self.unary(depth)?);
        }
        Ok(FilterExpression::And(parts))
    }

    fn unary(&mut self, depth: usize) -> Result<FilterExpression, String> {
        if depth > MAX_DEPTH {
            return Err(format!("it nests deeper than {MAX_DEPTH}"));
        }
        if self.take("not") {
            return Ok(self.unary(depth + 1)?.negated_if(true));
        }
        if self.take("(") {
            let inner = self.or(depth + 1)?;
            self.require(")")?;
            return Ok(inner);
        }
        let is_all = self.take("all");
        if !is_all && !self.take("any") {
            return self.comparison();
        }
        let collection = self.operand()?.selector;
        self.require("as")?;
        let first = self.operand()?.value;
        let names =
            if self.take(",") { Names::Two { key: first, value: self.operand()?.value } } else { Names::One(first) };
        self.require("{")?;
        // `all` holds if there is no element for which its body fails.
        let body = Box::new(self.or(depth + 1)?.negated_if(is_all));
        self.require("}")?;
        Ok(FilterExpression::Any { collection, names, body }.negated_if(is_all))
    }

    fn comparison(&mut self) -> Result<FilterExpression, String> {
        let Operand { value, mut selector } = self.operand()?;
        let is_unary = self.take("is");
        let mut is_negated = self.take("not");
        let test = if is_unary {
            if self.take("nil") {
                Test::IsNil
            } else {
                self.require("empty")?;
                Test::IsEmpty
            }
        } else if self.take("in") {
            selector = self.operand()?.selector;
            Test::Contains(value)
        } else if self.take("contains") {
            Test::Contains(self.operand()?.value)
        } else if self.take("matches") {
            Test::Matches(Regex::new(&self.operand()?.value).map_err(|error| error.to_string())?)
        } else if !is_negated && self.take("==") {
            Test::Equals(self.operand()?.value)
        } else if !is_negated && self.take("!=") {
            is_negated = true;
            Test::Equals(self.operand()?.value)
        } else {
            return Err(self.expected("==, !=, is, in, contains or matches"));
        };
        Ok(FilterExpression::Test(selector, test).negated_if(is_negated))
    }

    /// Parses a value or a selector. A selector can have the form `Meta.owner`, `Meta["a.b"]` or `"/Meta/owner"`.
    fn operand(&mut self) -> Result<Operand, String> {
        let mut operand = match self.tokens.first() {
            Some(Token::Bare(text)) if !SYMBOLS.contains(text) => {
                Operand { value: text.to_string(), selector: text.split('.').map(str::to_owned).collect() }
            }
            Some(Token::Quoted(text)) => Operand { value: text.clone(), selector: path_parts(text) },
            Some(Token::Path(text)) => Operand { value: path_parts(text).join("/"), selector: path_parts(text) },
            _ => return Err(self.expected("a field or a value")),
        };
        self.tokens = &self.tokens[1..];
        loop {
            self.tokens = match self.tokens {
                [Token::Bare("["), Token::Quoted(key) | Token::Path(key), Token::Bare("]"), rest @ ..] => {
                    operand.selector.push(key.clone());
                    rest
                }
                [Token::Bare(fields), rest @ ..] if fields.starts_with('.') => {
                    operand.selector.extend(fields.split('.').skip(1).map(str::to_owned));
                    rest
                }
                _ => return Ok(operand),
            };
        }
    }
}
