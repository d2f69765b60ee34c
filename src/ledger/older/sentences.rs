//! SQL functions that read the sentence of an event. Up to schema 9, only the sentence shows what kind of object the
//! event is about.

use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::{Connection, Result};

use crate::cluster::acts::released::{self, ReleasedEvent};
use crate::cluster::acts::{Scope, Target};
use crate::ledger::store;

pub(super) fn register(conn: &Connection) -> Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
    conn.create_scalar_function("object_kind_of", 4, flags, |call| Ok(store::name::kind_name(target(call)?.kind)))?;
    conn.create_scalar_function("object_name_of", 4, flags, |call| {
        let name = target(call)?.name;
        Ok((!name.is_empty()).then_some(name))
    })?;
    conn.create_scalar_function("sender_kind_of", 2, flags, |call| {
        let [done_by, accessor] = texts(call)?;
        Ok(store::event::sender_kind(&released::sender(&done_by, &accessor)))
    })
}

fn target(call: &Context<'_>) -> Result<Target> {
    let [kind, job, object, text] = texts(call)?;
    Ok(ReleasedEvent::new(Target { job, object, ..Target::default() }, kind, text, Scope::Job).target)
}

/// Returns the arguments of a call, with an empty text for NULL.
fn texts<const N: usize>(call: &Context<'_>) -> Result<[String; N]> {
    let mut texts = [const { String::new() }; N];
    for (position, text) in texts.iter_mut().enumerate() {
        *text = call.get::<Option<String>>(position)?.unwrap_or_default();
    }
    Ok(texts)
}
