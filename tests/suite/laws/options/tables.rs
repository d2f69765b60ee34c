//! Reads the three text files of the law. Each file begins with a description of its columns.

pub struct Form {
    /// The command, or `COMMAND:FORM` if it has several forms.
    pub name: String,
    pub sources: Vec<String>,
    pub line: String,
    pub recording: String,
}

impl Form {
    pub fn command(&self) -> &str {
        self.name.split(':').next().unwrap()
    }

    fn is_in(&self, list: &str) -> bool {
        is_listed(&self.name, list) || is_listed(self.command(), list)
    }
}

#[derive(Default)]
pub struct Sample {
    /// The option and its value.
    pub words: String,
    commands: String,
    pub context: String,
    pub recording: String,
}

struct HoldingOptions {
    options: String,
    commands: String,
    sources: String,
}

pub struct Tables {
    pub forms: Vec<Form>,
    samples: Vec<Sample>,
    holding: Vec<HoldingOptions>,
}

impl Tables {
    pub fn read() -> Self {
        let mut tables = Tables { forms: Vec::new(), samples: Vec::new(), holding: Vec::new() };
        for [name, sources, line, recording] in rows("forms.txt") {
            tables.forms.push(Form { name, sources: sources.split(' ').map(str::to_owned).collect(), line, recording });
        }
        for [words, commands, context, recording] in rows("samples.txt") {
            tables.samples.push(Sample { words, commands, context, recording });
        }
        for [options, commands, sources, reason] in rows("holding.txt") {
            assert!(!reason.is_empty(), "holding.txt gives no reason for {options}");
            tables.holding.push(HoldingOptions { options, commands, sources });
        }
        tables
    }

    /// Returns the samples that name the command, or else those for all commands.
    pub fn samples(&self, form: &Form, option: &str) -> Vec<&Sample> {
        let of_option = self.samples.iter().filter(|sample| sample.words.split(' ').next() == Some(option));
        let fitting = of_option.filter(|sample| form.is_in(&sample.commands));
        let (general, own): (Vec<_>, Vec<_>) = fitting.partition(|sample| sample.commands.is_empty());
        if own.is_empty() { general } else { own }
    }

    pub fn already_holds(&self, form: &Form, source: &str, option: &str) -> bool {
        self.holding
            .iter()
            .any(|row| is_listed(option, &row.options) && form.is_in(&row.commands) && is_listed(source, &row.sources))
    }
}

/// An empty list has every word.
fn is_listed(word: &str, list: &str) -> bool {
    list.is_empty() || list.split(' ').any(|listed| listed == word)
}

fn rows(file: &str) -> Vec<[String; 4]> {
    let text =
        std::fs::read_to_string(format!("{}/tests/suite/laws/options/{file}", env!("CARGO_MANIFEST_DIR"))).unwrap();
    let mut rows = Vec::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let mut cells = line.split(" |");
        rows.push(std::array::from_fn(|_| cells.next().unwrap_or_default().trim().to_owned()));
    }
    rows
}
