//! For each task group that cannot be placed, lays out a table of what the nodes lack.

use raftscope::doctor::{NodeTableRow, Problem};
use raftscope::error::Error;
use raftscope::render::table::{Heading, Table};
use raftscope::render::text::visible;
use raftscope::render::{Cell, Style};

pub fn text(problems: &[Problem], style: &Style) -> Result<String, Error> {
    let headings =
        ["nodes", "unmet need", "what they have"].map(|text| Heading { text, is_number: false, is_spare: false });
    let mut text = String::new();
    for problem in problems {
        for nodes in &problem.node_tables {
            let mut bytes = Vec::new();
            let mut table = Table::new(style, headings.into(), Box::new(&mut bytes));
            for NodeTableRow { nodes, need, has } in nodes.rows() {
                table.row([nodes, need, has].map(Cell::from).into())?;
            }
            table.finish()?;
            drop(table);
            let title = format!("Nodes for group {} of {}, the nearest first:", nodes.group, problem.object_name());
            text += &format!("{}\n{}\n", visible(&title), String::from_utf8_lossy(&bytes));
        }
    }
    Ok(text)
}
