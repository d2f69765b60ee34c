//! The columns in which `why` and `diff` print changed rows.

use raftscope::query::questions::changes::ChangeLine;
use raftscope::render::table::Clip;
use raftscope::render::{Cell, Field, Tone};

pub static FIELDS: &[Field<ChangeLine>] = &[
    Field::hidden("table"),
    Field::text("Row", "row")
        .clipped(Clip::Middle)
        .shown(|line| format!("{} {}", line.id.table.name(), line.id).into()),
    Field::text("Change", "change").shown(|line| line.change.into()),
    Field::text("Field", "field").shown(|line| line.field_text().into()),
    Field::text("Before", "before").shown(|line| line.before_text().into()),
    Field::text("After", "after").shown(|line| {
        let after = line.after_text();
        let is_negative = after.starts_with('-') && line.field.starts_with("/Children");
        Cell::toned(after, if is_negative { Tone::Bad } else { Tone::Plain })
    }),
];
