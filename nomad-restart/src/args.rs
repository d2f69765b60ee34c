//! Defines the command line, which also accepts options as `nomad` spells them.

use std::ffi::OsString;

use clap::builder::NonEmptyStringValueParser;
use clap::{CommandFactory, Parser};

use crate::api::Cluster;
use crate::connect::parse_boolean;
use crate::settings::Options;

const AFTER_HELP: &str = r#"Options also work as Nomad spells them: -batch-size=2, -yes=true.

Ctrl-C pauses a restart. Its record is the Nomad variable nomad-restart/JOB, so every machine can go on with it.

Exit codes: 0 done or detached, 1 allocations have failed or did not come back, a wait could not end, or --replace
would change their version, 2 error, 3 cancelled, 4 paused or taken over.

Set CONSUL_HTTP_ADDR to wait for Consul's checks. Also read: NOMAD_HTTP_AUTH, CONSUL_HTTP_TOKEN, CONSUL_HTTP_TOKEN_FILE,
CONSUL_HTTP_AUTH, CONSUL_HTTP_SSL, CONSUL_HTTP_SSL_VERIFY, CONSUL_CACERT, CONSUL_CAPATH, CONSUL_CLIENT_CERT,
CONSUL_CLIENT_KEY, CONSUL_TLS_SERVER_NAME, CONSUL_NAMESPACE.

The least ACL policy:
  namespace "default" {
    capabilities = ["read-job", "alloc-lifecycle"]
    variables {
      path "nomad-restart/*" { capabilities = ["read", "write"] }
    }
  }
Add list-jobs for a job prefix or the namespace *, and submit-job for --replace on a system job.
Add node { policy = "read" } to see a drain before it stops an allocation, and whether a system job's node is gone."#;

/// Restart a Nomad job carefully: each batch has to be healthy before the next one begins
#[derive(Parser)]
#[command(version, after_help = AFTER_HELP, max_term_width = 120, args_override_self = true)]
pub struct Args {
    /// The job's ID; with --attach, --pause, --resume or --cancel also the restart's ID. A unique prefix is enough
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    pub job: String,
    #[command(flatten)]
    pub options: Options,
    /// Print the restart's ID and return; a process on this machine carries on. Also works with --resume
    #[arg(long, conflicts_with_all = ["attach", "pause", "cancel"])]
    pub detach: bool,
    /// Follow a restart or show its result; offer to take over if its driver died
    #[arg(long, group = "action")]
    pub attach: bool,
    /// Restart no more allocations until somebody resumes
    #[arg(long, group = "action")]
    pub pause: bool,
    /// Continue a paused or failed restart. It keeps its options, except those given again
    #[arg(long, group = "action")]
    pub resume: bool,
    /// End a restart for good, and stop counting the allocations that did not come back
    #[arg(long, group = "action")]
    pub cancel: bool,
    /// Answer questions with yes
    #[arg(long, short)]
    pub yes: bool,
    /// Print each fact as a line of JSON
    #[arg(long)]
    pub json: bool,
    /// Print whole IDs, skipped groups and every reason for waiting
    #[arg(long)]
    pub verbose: bool,
    /// The output never has colour
    #[arg(long, hide = true)]
    pub no_color: bool,
    #[arg(long, hide = true)]
    pub force_color: bool,
    #[command(flatten, next_help_heading = "Connection")]
    pub cluster: Cluster,
}

/// Rewrites Go's syntax for clap: `-batch-size=2` becomes `--batch-size=2`, `-yes=true` becomes `--yes`, and
/// `-attach=ID` becomes `--attach ID`. `-yes=false` removes any earlier `--yes`.
pub fn from_go_syntax(mut args: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let command = Args::command();
    let is_switch = |name: &str| {
        let switches = command.get_arguments().filter(|arg| !arg.get_action().takes_values());
        switches.filter_map(|arg| arg.get_long_and_visible_aliases()).flatten().any(|long| long == name)
    };
    let mut rewritten: Vec<OsString> = Vec::new();
    while let Some(arg) = args.next() {
        let text = arg.to_str().unwrap_or_default();
        if text == "--" {
            rewritten.push(arg);
            rewritten.extend(args);
            break;
        }
        // An option of one letter, such as `-y`, stays as it is.
        let Some(option) = text.strip_prefix("--").or(text.strip_prefix('-')).filter(|option| option.len() > 1) else {
            rewritten.push(arg);
            continue;
        };
        let (name, value) = option.split_once('=').unwrap_or_default();
        let switch = OsString::from(format!("--{name}"));
        let is_action = ["attach", "pause", "resume", "cancel"].contains(&name);
        let switch_value = if is_switch(name) { parse_boolean(value) } else { None };
        // `0`, `1` and `f` are booleans, but they can also begin an ID.
        if is_action && (switch_value.is_none() || value.len() == 1) {
            rewritten.extend([switch, value.into()]);
            continue;
        }
        match switch_value {
            Some(true) => rewritten.push(switch),
            Some(false) => rewritten.retain(|earlier| *earlier != switch),
            None => rewritten.push(format!("--{option}").into()),
        }
    }
    rewritten
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn go_syntax_is_understood() {
        for (go, clap) in [
            ("-yes=true -batch-size=1 -y web", "--yes --batch-size=1 -y web"),
            ("-reschedule -reschedule=false -verbose=1", "--verbose"),
            ("-cancel=f", "--cancel f"),
            ("-yes=maybe -- -yes", "--yes=maybe -- -yes"),
        ] {
            assert_eq!(from_go_syntax(go.split(' ').map(OsString::from)), clap.split(' ').collect::<Vec<_>>());
        }
    }
}
