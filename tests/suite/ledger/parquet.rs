//! `export`: the files of many clusters are one table, for the `parquet` crate and for DuckDB.
//!
//! The tests that query DuckDB need a `python3` that can import it. `.ci/tools` installs one in `target/tools/bin`.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use parquet::basic::{Compression, LogicalType, TimeUnit};
use parquet::file::reader::{FileReader, SerializedFileReader};
use parquet::record::Field;
use rusqlite::Connection;
use rusqlite::types::Value;

use crate::support::commands::{fixture, planted_secrets, run, run_to};
use crate::support::run::cost;
use crate::support::shown::{joined, refusal};
use crate::support::synth::bolt::Layout;
use crate::support::synth::history::{History, Plot};
use crate::support::synth::write_bolt;
use crate::support::transcript::snapshot;
use raftscope::ledger::parquet::TABLES;

fn path(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// Exports a log under two names; `code` is what the evidence deserves.
fn export(code: i32, fleet: &Path, [cluster, server]: [&str; 2], evidence: &str) {
    let names = ["--cluster", cluster, "--server", server];
    let args = ["export", "--rules", "1.0.4", "-o", path(fleet), evidence];
    let ran = run_to(code, &[&args[..], &names].concat());
    assert_eq!(ran.stdout, "");
    assert!(ran.stderr.contains(&format!("cluster `{cluster}`, server `{server}`")), "{}", ran.stderr);
}

/// Two clusters in one folder, as `docs/recorder.md` has them.
fn two_clusters() -> (tempfile::TempDir, PathBuf) {
    static FILES: LazyLock<Vec<(String, Vec<u8>)>> = LazyLock::new(export_two_clusters);
    let dir = tempfile::tempdir().unwrap();
    let fleet = dir.path().join("fleet");
    for (name, bytes) in &*FILES {
        let file = fleet.join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, bytes).unwrap();
    }
    (dir, fleet)
}

/// Returns the name and the content of each exported file.
fn export_two_clusters() -> Vec<(String, Vec<u8>)> {
    let dir = tempfile::tempdir().unwrap();
    let fleet = dir.path().join("fleet");
    export(0, &fleet, ["prod-eu", "s1"], &fixture("horizontal_hey"));
    export(0, &fleet, ["prod-us", "s2"], &fixture("oracles/real-1.0.4/s2"));
    files(&fleet).keys().map(|name| (name.clone(), fs::read(fleet.join(name)).unwrap())).collect()
}

/// Every file below a folder, by its path in it.
fn files(dir: &Path) -> BTreeMap<String, u64> {
    let mut found = BTreeMap::new();
    let mut waiting = vec![dir.to_owned()];
    while let Some(folder) = waiting.pop() {
        for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
            if entry.file_type().unwrap().is_dir() {
                waiting.push(entry.path());
            } else {
                let name = path(entry.path().strip_prefix(dir).unwrap()).to_owned();
                found.insert(name, entry.metadata().unwrap().len());
            }
        }
    }
    found
}

/// The rows of a file, each cell as SQLite would give it.
pub fn rows(file: &Path) -> Vec<Vec<(String, Value)>> {
    let reader = SerializedFileReader::new(File::open(file).unwrap()).unwrap();
    let cell = |field: &Field| match field {
        Field::Null => Value::Null,
        Field::Bool(yes) => Value::Integer(i64::from(*yes)),
        Field::Long(n) => Value::Integer(*n),
        Field::Str(text) => Value::Text(text.clone()),
        // The ledger has nine decimals; more than six are lost.
        Field::TimestampMicros(n) => Value::Text(format!("{:.9}", jiff::Timestamp::from_microsecond(*n).unwrap())),
        other => panic!("{other:?}"),
    };
    let row = |row: parquet::record::Row| {
        row.get_column_iter().map(|(name, field)| (name.clone(), cell(field))).collect::<Vec<_>>()
    };
    reader.get_row_iter(None).unwrap().map(|found| row(found.unwrap())).collect()
}

#[test]
#[ignore = "slow"]
fn the_rows_are_those_of_the_ledger() {
    let dir = tempfile::tempdir().unwrap();
    let fleet = dir.path().join("fleet");
    let ledger = dir.path().join("ledger.db");
    // Its entries have clocks.
    let evidence = fixture("oracles/real-2.0.5/s1");
    // Some are of types that 1.0.4 does not know.
    export(3, &fleet, ["prod-eu", "s1"], &evidence);
    run(&["audit", "--rules", "1.0.4", "--db", path(&ledger), &evidence]);
    let conn = Connection::open(&ledger).unwrap();
    for table in TABLES {
        let mut statement = conn.prepare(&format!("SELECT * FROM {table} ORDER BY 1")).unwrap();
        let names: Vec<String> = statement.column_names().into_iter().map(str::to_owned).collect();
        let mut kept = statement.query([]).unwrap();
        for row in rows(&fleet.join(table).join("prod-eu.s1.parquet")) {
            let expected = kept.next().unwrap().expect("as many rows");
            let mut cells = row.into_iter();
            for owner in [("cluster", "prod-eu"), ("server", "s1")] {
                assert_eq!(cells.next().unwrap(), (owner.0.to_owned(), Value::Text(owner.1.to_owned())));
            }
            for (at, name) in names.iter().enumerate() {
                let value = match expected.get::<_, Value>(at).unwrap() {
                    Value::Text(time) if ["appended_at", "time", "until_time"].contains(&&**name) => {
                        Value::Text(format!("{}000Z", &time[..26]))
                    }
                    value => value,
                };
                assert_eq!(cells.next().unwrap(), (name.clone(), value), "{table}");
            }
            assert_eq!(cells.next(), None);
        }
        assert!(kept.next().unwrap().is_none(), "{table}: all rows");
    }
}

#[test]
#[ignore = "slow"]
fn the_parquet_files_are_such_as_every_engine_reads() {
    let (_dir, fleet) = two_clusters();
    let reader = SerializedFileReader::new(File::open(fleet.join("entry/prod-eu.s1.parquet")).unwrap()).unwrap();
    let file = reader.metadata().file_metadata();
    let facts: BTreeMap<&str, &str> = file
        .key_value_metadata()
        .unwrap()
        .iter()
        .map(|fact| (fact.key.as_str(), fact.value.as_deref().unwrap()))
        .collect();
    for fact in [("cluster", "prod-eu"), ("server", "s1"), ("rules", "1.0.4"), ("first_idx", "1"), ("last_idx", "3045")]
    {
        assert_eq!(facts[&*format!("raftscope.{}", fact.0)], fact.1);
    }
    let column = |name: &str| {
        let at = file.schema_descr().columns().iter().position(|column| column.name() == name).unwrap();
        (file.schema_descr().column(at), reader.metadata().row_group(0).column(at).clone())
    };
    let micros = LogicalType::timestamp(true, TimeUnit::MICROS);
    assert_eq!(column("appended_at").0.logical_type_ref(), Some(&micros));
    assert_eq!(column("outcome").0.logical_type_ref(), Some(&LogicalType::String));
    assert!(column("outcome").1.dictionary_page_offset().is_some());
    assert!(matches!(column("idx").1.compression(), Compression::ZSTD(_)));
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_is_exported_with_its_gaps_and_without_hashes_of_secrets() {
    let (dir, db) = crate::ledger::file::released(8, "run-1-and-4");
    let exported = |table: &str| {
        run(&["export", "--cluster", "c", "--server", "s", "-o", path(dir.path()), &db]).expect_code(3);
        rows(&dir.path().join(table).join("c.s.parquet")).remove(0)
    };
    assert_eq!(exported("gap")[2], ("first_idx".to_owned(), Value::Integer(766)));
    run(&["audit", "--db", &db, &fixture("servers/production/run-2-missed.tar.xz")]).expect_code(0);
    assert_eq!(exported("gap")[2].1, Value::Integer(924));
    let columns: Vec<String> = exported("token").into_iter().map(|(name, _)| name).collect();
    assert_eq!(columns, ["cluster", "server", "idx", "accessor", "name", "until_idx"]);
}

#[test]
#[ignore = "slow"]
fn an_export_to_parquet_leaves_a_file_for_each_table_and_replaces_only_its_own() {
    let (dir, fleet) = two_clusters();
    let names: Vec<String> = ["count_change", "entry", "event", "fault", "finding", "gap", "problem", "token"]
        .iter()
        .flat_map(|table| ["prod-eu.s1", "prod-us.s2"].map(|name| format!("{table}/{name}.parquet")))
        .collect();
    let before = files(&fleet);
    assert_eq!(before.keys().cloned().collect::<Vec<_>>(), names);
    export(0, &fleet, ["prod-eu", "s1"], &fixture("oracles/healthy"));
    let after = files(&fleet);
    assert_eq!(after.keys().collect::<Vec<_>>(), before.keys().collect::<Vec<_>>());
    assert!(after["entry/prod-eu.s1.parquet"] < before["entry/prod-eu.s1.parquet"]);
    assert_eq!(after["entry/prod-us.s2.parquet"], before["entry/prod-us.s2.parquet"]);

    let args = |cluster| ["export", "--server", "s1", "--cluster", cluster, "-o", path(&fleet)];
    let healthy = fixture("oracles/healthy");
    let refusal_for = |cluster| refusal(&[&args(cluster)[..], &[&healthy]].concat());
    let mut refusals = vec![refusal_for("a/b")];
    // Another program's file, and another server's.
    fs::write(fleet.join("finding/other.s1.parquet"), "PAR1").unwrap();
    fs::copy(fleet.join("entry/prod-us.s2.parquet"), fleet.join("entry/third.s1.parquet")).unwrap();
    for (cluster, file) in [("other", "finding/other.s1.parquet"), ("third", "entry/third.s1.parquet")] {
        let before = fs::read(fleet.join(file)).unwrap();
        refusals.push(refusal_for(cluster));
        assert!(fs::read(fleet.join(file)).unwrap() == before);
    }
    snapshot!(joined(refusals));
    assert!(files(dir.path()).keys().all(|name| name.ends_with(".parquet")));
}

#[test]
#[ignore = "runs in CI"]
fn parquet_rows_are_named_by_the_path_and_the_cluster_or_not_at_all() {
    let dir = tempfile::tempdir().unwrap();
    let fleet = dir.path().join("fleet");
    let server = dir.path().join("prod-eu/s7/server/raft");
    fs::create_dir_all(&server).unwrap();
    fs::copy(fixture("oracles/real-2.0.5/s1/raft.db"), server.join("raft.db")).unwrap();
    // It knows its cluster's ID.
    run_to(0, &["export", "-o", path(&fleet), path(&server)]);
    // A log too short for a cluster to have one.
    let log = dir.path().join("prod-eu/s7.ndjson");
    fs::write(&log, r#"{"LogType":"LogNoop","Index":1,"Term":1}"#).unwrap();
    run_to(0, &["export", "-o", path(&fleet), path(&log)]);
    let names: Vec<String> = files(&fleet.join("entry")).into_keys().collect();
    let [id, folder] = &names[..] else { panic!("{names:?}") };
    assert_eq!(folder, "prod-eu.s7.parquet");
    assert!(id.ends_with(".s7.parquet") && id.len() == 36 + 11, "{id}");
    snapshot!(refusal(&["export", "-o", path(&fleet), "-"]));
}

#[test]
fn no_secret_of_the_secrets_case_is_in_parquet() {
    let dir = tempfile::tempdir().unwrap();
    // Its last entry cannot be decoded.
    export(3, dir.path(), ["prod", "s1"], &fixture("oracles/secrets"));
    // Pages are compressed, so what is in them is looked at, and the rest of the file as it is.
    for name in files(dir.path()).keys() {
        let file = dir.path().join(name);
        let text = format!("{:?}{}", rows(&file), String::from_utf8_lossy(&fs::read(&file).unwrap()));
        for secret in planted_secrets() {
            assert!(!text.contains(&secret), "{name}: {secret}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn parquet_takes_less_than_a_fifth_of_the_log_and_bounded_memory() {
    let every = crate::support::full();
    let entries = if every { 100_000 } else { 10_000 };
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("raft.db");
    write_bolt(&log, Layout::default(), &mut History::new(Plot::default()), entries).unwrap();
    let fleet = dir.path().join("fleet");
    let args = ["export", "--cluster", "c", "--server", "s", "-o", path(&fleet), path(&log)];
    let cost = cost(&args, None);
    assert_eq!(cost.output.code, 0, "{}", cost.output.stderr);
    let whole = fs::metadata(&log).unwrap().len();
    let parquet = files(&fleet).values().sum::<u64>();
    println!("{entries} entries: log {whole} bytes, Parquet {parquet}, memory {} MiB", cost.most_memory >> 20);
    assert!(parquet * 5 < whole, "{parquet} of {whole} bytes");
    assert!(cost.most_memory < 256 << 20, "{} MiB", cost.most_memory >> 20);
}

/// What DuckDB answers in a folder, a row a line.
fn duckdb(folder: &Path, sql: &str) -> String {
    let code = "import duckdb, sys
for row in duckdb.sql(sys.argv[1]).fetchall():
    print('|'.join('' if cell is None else str(cell) for cell in row))";
    let output = Command::new("python3").args(["-c", code, sql]).current_dir(folder).output().unwrap();
    assert!(output.status.success(), "{sql}\n{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[test]
#[ignore = "needs python3 with duckdb"]
fn duckdb_reads_two_clusters_of_parquet_as_one_table_and_names_the_first_negative_entry_of_each() {
    let (dir, _) = two_clusters();
    let sql = "SELECT cluster, min(idx), min_by(entry, idx) FROM 'fleet/finding/*.parquet'
                WHERE kind = 'negative' GROUP BY cluster ORDER BY cluster";
    let answer = duckdb(dir.path(), sql);
    assert_eq!(answer, "prod-eu|1609|JobRegisterRequestType\nprod-us|15|JobRegisterRequestType\n");
    // The counter changes, joined with the log's entries for their types, give the same answer as the findings.
    let sql = "SELECT cluster, min(idx), min_by(type, idx)
                 FROM 'fleet/count_change/*.parquet' JOIN 'fleet/entry/*.parquet' USING (cluster, server, idx)
                WHERE least(pending, running, dead) < 0 AND (until_idx IS NULL OR until_idx > idx)
                GROUP BY cluster ORDER BY cluster";
    assert_eq!(duckdb(dir.path(), sql), answer);
}

#[test]
#[ignore = "needs python3 with duckdb"]
fn every_query_of_the_parquet_page_gives_what_it_says() {
    let (dir, fleet) = two_clusters();
    let third = ["--cluster", "prod-ap", "--server", "s1", "-o", path(&fleet)];
    run_to(0, &[&["export"], &third[..], &[&fixture("oracles/real-2.0.5/s1")]].concat());
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/recorder.md");
    let text = fs::read_to_string(&page).unwrap();
    let mut parts = text.split("```sql\n");
    let mut after = parts.next().unwrap().to_owned();
    let mut checked = 0;
    for part in parts {
        let (sql, rest) = part.split_once("```\n```text\n").expect("a query without its rows");
        let (expected, rest) = rest.split_once("```\n").unwrap();
        let ours = if sql.contains(".parquet") { duckdb(dir.path(), sql) } else { expected.to_owned() };
        after += &format!("```sql\n{sql}```\n```text\n{ours}```\n{rest}");
        if std::env::var_os("BLESS").is_none() {
            assert_eq!(ours, expected, "{sql}");
        }
        checked += usize::from(sql.contains(".parquet"));
    }
    assert!(checked >= 2);
    if std::env::var_os("BLESS").is_some() {
        fs::write(page, after).unwrap();
    }
}

#[test]
fn parquet_of_evidence_that_cannot_be_read_leaves_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let fleet = dir.path().join("fleet");
    let log = dir.path().join("s1.db");
    fs::write(&log, "no log").unwrap();
    let ran = run(&["export", "-o", path(&fleet), path(&log)]);
    assert_eq!(ran.code, 2, "{}", ran.stderr);
    assert!(!fleet.exists());
}
