//! Tests `why`, `diff`, `find`, `spec` and `timeline`, each of which answers one question about a log or a backup.

mod backups;
mod commands;
mod diff;
mod pasted;
mod selection;
mod spec;
mod spec_production;
mod timeline;
