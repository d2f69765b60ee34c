//! Reads what a job file sets, whether it is HCL or JSON.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::slice;

use hcl::edit::expr::FuncCall;
use hcl::edit::visit::{Visit, visit_func_call};
use hcl::expr::{
    BinaryOperator, Expression, ObjectKey, Operation, TemplateExpr, Traversal, TraversalOperator, UnaryOperator,
};
use hcl::template::{Element, Template};
use hcl::{Block, Body};
use serde_json::Value;

use super::FileFlaw;

/// A value or a block in a job file.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Setting {
    Unset,
    /// A value that only Nomad can compute.
    Unknown,
    /// A string, number or boolean. HCL converts between the three.
    Text(String),
    /// A list, or all blocks of one kind.
    List(Vec<Setting>),
    Fields(BTreeMap<String, Setting>),
}

impl Setting {
    /// Reads a job in the JSON of the API, with or without the key `Job` around it.
    pub fn of_json(json: &[u8]) -> Result<Self, FileFlaw> {
        let document = Setting::from(serde_json::from_slice::<Value>(json).map_err(|_| FileFlaw::Unreadable)?);
        Ok(document.get("job").or(&document).clone())
    }

    /// Reads a job in HCL. It fails if the file needs variables or other files.
    pub fn of_hcl(source: &str) -> Result<Self, FileFlaw> {
        let body = hcl::edit::parser::parse_body(source).map_err(|_| FileFlaw::Unreadable)?;
        let mut calls = ImpureCall(None);
        calls.visit_body(&body);
        if let Some(flaw) = calls.0 {
            return Err(flaw);
        }
        let body = Body::from(body);
        let job = body.blocks().find(|block| block.identifier() == "job").ok_or(FileFlaw::Unreadable)?;
        Ok(Evaluator::of(&body)?.block(job))
    }

    /// Returns a field by its name in HCL. `node_pool` also finds the API's `NodePool`.
    pub fn get(&self, name: &str) -> &Setting {
        let api_name = match name {
            "group" => "TaskGroups",
            "task" => "Tasks",
            "device" => "Devices",
            "network" => "Networks",
            "template" => "Templates",
            "data" => "EmbeddedTmpl",
            "artifact" => "Artifacts",
            "source" => "GetterSource",
            "memory" => "MemoryMB",
            "memory_max" => "MemoryMaxMB",
            "secrets" => "SecretsMB",
            _ => &name.replace('_', ""),
        };
        let Some(mut fields) = self.fields() else { return &Setting::Unknown };
        let field = fields.find(|(key, _)| *key == name || key.eq_ignore_ascii_case(api_name));
        field.map_or(&Setting::Unset, |(_, value)| value)
    }

    /// Returns the fields of a map or of blocks, or `None` if they are unknown.
    pub fn fields(&self) -> Option<impl Iterator<Item = (&String, &Setting)>> {
        let maps =
            self.items()?.iter().filter_map(|item| if let Setting::Fields(map) = item { Some(map) } else { None });
        Some(maps.flatten().filter(|(_, value)| **value != Setting::Unset))
    }

    /// Returns the items of a list, or `None` if they are unknown. A single value counts as a list of one.
    pub fn items(&self) -> Option<&[Setting]> {
        match self {
            Setting::Unknown => None,
            Setting::Unset => Some(&[]),
            Setting::List(items) => Some(items),
            single => Some(slice::from_ref(single)),
        }
    }

    pub fn text(&self) -> Option<&str> {
        if let Setting::Text(text) = self { Some(text) } else { None }
    }

    pub fn or<'s>(&'s self, default: &'s Setting) -> &'s Setting {
        if self.is_unset() { default } else { self }
    }

    pub fn is_unset(&self) -> bool {
        *self == Setting::Unset || self.text() == Some("")
    }
}

impl From<Value> for Setting {
    fn from(value: Value) -> Self {
        match value {
            Value::Null => Setting::Unset,
            Value::String(text) => Setting::Text(text),
            Value::Array(items) => Setting::List(items.into_iter().map(Setting::from).collect()),
            Value::Object(map) => Setting::Fields(map.into_iter().map(|(key, value)| (key, value.into())).collect()),
            scalar => Setting::Text(scalar.to_string()),
        }
    }
}

/// The first call of a function whose result depends on more than its arguments.
struct ImpureCall(Option<FileFlaw>);

impl Visit for ImpureCall {
    fn visit_func_call(&mut self, call: &FuncCall) {
        let name = call.name.name.as_str();
        if name.starts_with("file") || ["templatefile", "abspath", "pathexpand"].contains(&name) {
            self.0.get_or_insert(FileFlaw::ReadsFiles(name.to_owned()));
        } else if ["uuid", "uuidv4", "timestamp", "bcrypt"].contains(&name) {
            self.0.get_or_insert(FileFlaw::NotRepeatable(name.to_owned()));
        }
        visit_func_call(self, call);
    }
}

/// Computes plain expressions. The evaluator of hcl-rs panics on `1 % 0` and has no bound on its work, so it cannot be
/// given evidence.
struct Evaluator<'b> {
    variables: BTreeMap<&'b str, &'b Expression>,
    locals: BTreeMap<&'b str, &'b Expression>,
    /// The number of bytes that new values may still take. Locals can double a text at each step.
    budget: Cell<usize>,
}

const BUDGET: usize = 16 << 20;
const MAX_DEPTH: usize = 32;

impl<'b> Evaluator<'b> {
    fn of(file: &'b Body) -> Result<Self, FileFlaw> {
        let mut variables = BTreeMap::new();
        let mut locals = BTreeMap::new();
        for block in file.blocks() {
            let mut attributes = block.body.attributes().map(|attribute| (attribute.key(), attribute.expr()));
            match (block.identifier(), block.labels()) {
                ("locals", _) => locals.extend(attributes),
                ("variables", _) => variables.extend(attributes),
                ("variable", [name]) => {
                    let (_, default) = attributes.find(|(key, _)| *key == "default").ok_or(FileFlaw::NeedsVariables)?;
                    variables.insert(name.as_str(), default);
                }
                _ => {}
            }
        }
        Ok(Evaluator { variables, locals, budget: Cell::new(BUDGET) })
    }

    fn block(&self, block: &Block) -> Setting {
        let mut fields = BTreeMap::new();
        if let Some(label) = block.labels.first() {
            let key = if block.identifier() == "job" { "id" } else { "name" };
            fields.insert(key.to_owned(), Setting::Text(label.as_str().to_owned()));
        }
        fields.extend(block.body.attributes().map(|field| (field.key().to_owned(), self.value(field.expr(), 0))));
        for inner in block.body.blocks() {
            if let ("dynamic", [kind]) = (inner.identifier(), inner.labels()) {
                fields.insert(kind.as_str().to_owned(), Setting::Unknown);
            } else if let Setting::List(blocks) =
                fields.entry(inner.identifier().to_owned()).or_insert(Setting::List(Vec::new()))
            {
                blocks.push(self.block(inner));
            }
        }
        Setting::Fields(fields)
    }

    fn value(&self, expression: &Expression, depth: usize) -> Setting {
        if depth > MAX_DEPTH || self.budget.get() == 0 {
            return Setting::Unknown;
        }
        let value = self.compute(expression, depth + 1).unwrap_or(Setting::Unknown);
        self.spend(size_of::<Setting>() + value.text().map_or(0, str::len));
        value
    }

    fn spend(&self, bytes: usize) {
        self.budget.set(self.budget.get().saturating_sub(bytes));
    }

    fn text(&self, expression: &Expression, depth: usize) -> Option<String> {
        self.value(expression, depth).text().map(str::to_owned)
    }

    fn compute(&self, expression: &Expression, depth: usize) -> Option<Setting> {
        Some(match expression {
            Expression::Null => Setting::Unset,
            Expression::Bool(value) => Setting::Text(value.to_string()),
            Expression::Number(value) => Setting::Text(value.as_i64()?.to_string()),
            Expression::String(text) => Setting::Text(text.clone()),
            Expression::Array(items) => Setting::List(items.iter().map(|item| self.value(item, depth)).collect()),
            Expression::Object(fields) => {
                let field = |(key, value): (&ObjectKey, _)| {
                    let key =
                        if let ObjectKey::Expression(key) = key { self.text(key, depth)? } else { key.to_string() };
                    self.spend(key.len());
                    Some((key, self.value(value, depth)))
                };
                Setting::Fields(fields.iter().map(field).collect::<Option<_>>()?)
            }
            Expression::Parenthesis(inner) => self.value(inner, depth),
            Expression::Conditional(choice) => {
                let holds = self.text(&choice.cond_expr, depth)?.parse().ok()?;
                self.value(if holds { &choice.true_expr } else { &choice.false_expr }, depth)
            }
            Expression::TemplateExpr(template) => Setting::Text(self.template(template, depth)?),
            Expression::Operation(operation) => Setting::Text(self.operation(operation, depth)?),
            Expression::Traversal(path) => self.look_up(path, depth)?,
            _ => return None,
        })
    }

    fn template(&self, template: &TemplateExpr, depth: usize) -> Option<String> {
        self.spend(template.to_string().len());
        let part = |element: &Element| match element {
            Element::Literal(text) => Some(text.clone()),
            Element::Interpolation(inner) => self.text(&inner.expr, depth),
            Element::Directive(_) => None,
        };
        Template::from_expr(template).ok()?.elements().iter().map(part).collect()
    }

    fn operation(&self, operation: &Operation, depth: usize) -> Option<String> {
        let (left, operator, right) = match operation {
            Operation::Binary(binary) => (self.text(&binary.lhs_expr, depth)?, binary.operator, &binary.rhs_expr),
            Operation::Unary(unary) => match unary.operator {
                UnaryOperator::Neg => ("0".to_owned(), BinaryOperator::Minus, &unary.expr),
                UnaryOperator::Not => ("false".to_owned(), BinaryOperator::Eq, &unary.expr),
            },
        };
        let right = self.text(right, depth)?;
        let arithmetic: fn(i64, i64) -> Option<i64> = match operator {
            BinaryOperator::Eq => return Some((left == right).to_string()),
            BinaryOperator::NotEq => return Some((left != right).to_string()),
            BinaryOperator::Plus => i64::checked_add,
            BinaryOperator::Minus => i64::checked_sub,
            BinaryOperator::Mul => i64::checked_mul,
            BinaryOperator::Div => |a, b| a.checked_div(b).filter(|quotient| quotient * b == a),
            _ => return None,
        };
        Some(arithmetic(left.parse().ok()?, right.parse().ok()?)?.to_string())
    }

    fn look_up(&self, path: &Traversal, depth: usize) -> Option<Setting> {
        let names = match &path.expr {
            Expression::Variable(root) if root.as_str() == "var" => &self.variables,
            Expression::Variable(root) if root.as_str() == "local" => &self.locals,
            _ => return None,
        };
        let mut keys = path.operators.iter().map(|step| match step {
            TraversalOperator::GetAttr(name) => Some(name.to_string()),
            TraversalOperator::Index(key) => self.text(key, depth),
            _ => None,
        });
        let root = self.value(names.get(keys.next()??.as_str())?, depth);
        keys.try_fold(root, |value, key| match value {
            Setting::Fields(mut fields) => fields.remove(&key?),
            Setting::List(items) => items.into_iter().nth(key?.parse().ok()?),
            _ => None,
        })
    }
}
