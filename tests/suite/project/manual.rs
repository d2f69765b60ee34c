//! Checks the manual's examples, links and numbers.
//!
//! An example is a `console` block with `$ raftscope …` and its standard output. A line `…` skips lines, and
//! `; echo $?` after the command adds its exit code. With BLESS set, the blocks without `…` are rewritten.

use std::path::{Path, PathBuf};

use crate::support::run::raftscope;

fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

/// README.md, CONTRIBUTING.md and every page below `docs/`.
fn pages() -> Vec<PathBuf> {
    let folders = ["docs", "docs/nomad"].map(|folder| std::fs::read_dir(root().join(folder)).unwrap());
    let docs = folders.into_iter().flatten().map(|entry| entry.unwrap().path());
    let mut pages: Vec<PathBuf> = docs.filter(|path| path.extension().is_some_and(|end| end == "md")).collect();
    pages.sort();
    pages.splice(0..0, ["README.md", "CONTRIBUTING.md"].map(|page| root().join(page)));
    pages
}

/// What a command of a session prints.
fn printed(command: &str) -> String {
    let (command, with_code) = match command.strip_suffix("; echo $?") {
        Some(command) => (command, true),
        None => (command, false),
    };
    let ran = raftscope(words(command.strip_prefix("$ raftscope ").unwrap_or_else(|| panic!("{command}"))));
    if with_code { format!("{}{}\n", ran.stdout, ran.code) } else { ran.stdout }
}

/// Checks one session; gives it back as it should be.
fn session(block: &str, page: &Path) -> String {
    let (command, shown) = block.split_once('\n').unwrap();
    let printed = printed(command);
    if std::env::var_os("BLESS").is_some() && !shown.contains('…') {
        return format!("{command}\n{printed}");
    }
    let mut rest = printed.as_str();
    for part in shown.split("…\n") {
        let at = rest.find(part);
        let at = at.unwrap_or_else(|| panic!("{}: {command}\nno longer prints\n{part}but\n{printed}", page.display()));
        rest = &rest[at + part.len()..];
    }
    assert!(shown.ends_with("…\n") || rest.is_empty(), "{}: {command}\nprints more:\n{rest}", page.display());
    block.to_owned()
}

#[test]
#[ignore = "slow"]
fn every_session_in_the_manual_is_what_the_program_prints() {
    let mut sessions = 0;
    for page in pages() {
        let text = std::fs::read_to_string(&page).unwrap();
        let mut parts = text.split("```console\n");
        let mut blessed = parts.next().unwrap().to_owned();
        for part in parts {
            let (block, after) = part.split_once("```").unwrap();
            blessed += &format!("```console\n{}```{after}", session(block, &page));
            sessions += 1;
        }
        if std::env::var_os("BLESS").is_some() {
            std::fs::write(&page, blessed).unwrap();
        }
    }
    assert!(sessions > 15, "{sessions}");
}

/// A command line's words; single quotes hold one together.
fn words(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    for (place, part) in line.split('\'').enumerate() {
        if place % 2 == 1 {
            words.push(part.to_owned());
        } else {
            words.extend(part.split_whitespace().map(str::to_owned));
        }
    }
    words
}

/// As GitHub makes it.
fn anchor_of(heading: &str) -> String {
    let letters = heading.trim_start_matches('#').trim().chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c));
    String::from_iter(letters).to_lowercase().replace(' ', "-")
}

#[test]
fn every_page_that_is_named_is_there() {
    for page in pages() {
        let text = std::fs::read_to_string(&page).unwrap();
        for link in text.split("](").skip(1).filter_map(|rest| rest.split(')').next()) {
            if link.starts_with("http") {
                continue;
            }
            let target = page.parent().unwrap().join(link.split('#').next().unwrap());
            assert!(target.exists(), "{} links to {link}, which is not there", page.display());
            if let Some((file, anchor)) = link.split_once('#') {
                let linked = if file.is_empty() { text.clone() } else { std::fs::read_to_string(target).unwrap() };
                let mut headings = linked.lines().filter_map(|line| line.strip_prefix('#')).map(anchor_of);
                assert!(
                    headings.any(|own| own == anchor),
                    "{} links to {link}, which has no such heading",
                    page.display()
                );
            }
        }
        let is_path = |name: &&str| {
            ["docs/", "engine/", "src/", "tests/", "fixtures/"].iter().any(|folder| name.starts_with(folder))
                && !name.contains([' ', '*', '\n'])
        };
        for name in text.split('`').skip(1).step_by(2).filter(is_path) {
            assert!(root().join(name).exists(), "{} names {name}, which is not there", page.display());
        }
    }
}

/// The code cites the pages about Nomad by section, as in `docs/nomad/fsm.md 2.1`.
#[test]
fn every_section_that_the_code_cites_is_there() {
    let mut folders = vec![root().join("engine/src"), root().join("src")];
    let mut cited = 0;
    while let Some(folder) = folders.pop() {
        for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                folders.push(path);
                continue;
            }
            // A citation may go on in the next line of a comment.
            let text = std::fs::read_to_string(&path).unwrap();
            let text = text.split_whitespace().filter(|word| !["//", "///", "//!", "#"].contains(word));
            let text = text.collect::<Vec<_>>().join(" ");
            for citation in text.split("docs/nomad/").skip(1) {
                let (page, rest) = citation.split_once(".md").unwrap();
                let section: String = rest.chars().skip(1).take_while(|c| c.is_ascii_digit() || *c == '.').collect();
                let section = section.trim_end_matches('.');
                let page = std::fs::read_to_string(root().join(format!("docs/nomad/{page}.md"))).unwrap();
                let starts = [format!("## {section}. "), format!("### {section} "), format!("**{section}")];
                let is_there = page.lines().any(|line| starts.iter().any(|start| line.starts_with(start)));
                assert!(section.is_empty() || is_there, "{} cites {section} of:{citation}", path.display());
                cited += 1;
            }
        }
    }
    assert!(cited > 50, "{cited}");
}

#[test]
fn the_manual_has_the_right_number_of_recorded_logs() {
    let cases = crate::support::cases::folders().len();
    let random = crate::support::cases::random();
    let histories = crate::support::cases::below(random.path()).len();
    let page = std::fs::read_to_string(root().join("docs/architecture.md")).unwrap();
    let page = page.split_whitespace().collect::<Vec<_>>().join(" ");
    for words in [format!("{cases} recorded cases"), format!("{histories} random histories")] {
        assert!(page.contains(&words), "the manual does not say {words:?}");
    }
}
