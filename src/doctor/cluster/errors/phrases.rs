//! The words with which Nomad, Docker, registries, Vault and Consul report errors. The phrases are in lower case, and
//! `…` stands for a name. `tests.rs` has real messages.

use std::sync::LazyLock;

use regex_lite::Regex;

use super::FailedStep::*;
use super::FailureReason::*;
use super::{FailedStep, FailureReason};

/// Finds the names in a message. Each is the only group of its alternative.
pub static NAMES: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let alternatives = [
        // These words contain a slash, but they are not paths.
        r"\b(?:i/o|input/output|fork/exec|net/http)[ :]",
        r#"(`[^`]*`|"(?:[^"\\]|\\.)*"|\B'[^']*'|<[^<>]*>|…)"#,
        // A template names its query as a call, such as `kv.block(web/rates)`.
        r"\b[a-z]+(?:\.[a-z]+)+\(([^)]*)\)",
        // These words come before a name that is not quoted.
        r#"\b(?:(?:manifest|denied) for|(?:find|unknown) (?:user|group)|such (?:image|container):|for (?:task|identity)|exists at|not exist:|dial tcp|lookup|runtime specified|capabilities:|on endpoint) ([^\s"]*[^\s":,])"#,
        r#"\b(?:network|file) ([^\s"]+) not found"#,
        r#"([^\s"`'(]*/(?:[^\s"]*[^\s":,.)])?)"#,
    ];
    Regex::new(&alternatives.join("|")).ok()
});

/// This is how a template's error names a Nomad variable.
pub const VARIABLE_CALL: &str = "nomad.var.block(…)";

/// These phrases say that one thing is missing or forbidden, whatever the step.
pub const REFUSALS: &[&str] = &[
    "not found",
    "not be found",
    "does not exist",
    "no such file",
    "no such image",
    "no secret exists",
    "manifest unknown",
    "denied",
    "code: 404",
];

pub struct StepPhrases {
    pub step: FailedStep,
    pub phrases: &'static [&'static str],
}

/// The first step that fits counts. The names in these phrases are what the error is about.
pub const STEPS: &[StepPhrases] = &[
    StepPhrases { step: Pull, phrases: &["failed to pull …", "error pulling …", "unable to pull …"] },
    StepPhrases { step: Download, phrases: &["failed to download artifact …"] },
    StepPhrases { step: Mount, phrases: &["bind source path does not exist: …"] },
    StepPhrases { step: NetworkPlugin, phrases: &["failed to find plugin … in path"] },
    StepPhrases { step: VaultLogin, phrases: &["derive vault token", "vault: "] },
    StepPhrases {
        step: VaultRead, phrases: &["vault.read(…)", "vault.write(…)", "vault.list(…)", "vault.pki(…)"]
    },
    StepPhrases { step: ConsulLogin, phrases: &["derive consul token", "consul: ", "consul agent"] },
    StepPhrases { step: ConsulRead, phrases: &["kv.block(…)", "kv.get(…)", "kv.list(…)", "kv.keys(…)"] },
    StepPhrases {
        step: ServiceQuery, phrases: &["health.service(…)", "health.connect(…)", "catalog.service(…)"]
    },
    StepPhrases { step: VariableRead, phrases: &[VARIABLE_CALL] },
    StepPhrases { step: Render, phrases: &["template failed", "failed to read template", "missing: "] },
];

pub struct ReasonPhrases {
    pub reason: FailureReason,
    /// The steps in which the phrases have this meaning. It is empty if they always do.
    pub steps: &'static [FailedStep],
    pub phrases: &'static [&'static str],
}

/// The first reason that fits counts. The name in its phrase is what the error is about, unless the step has one.
pub const REASONS: &[ReasonPhrases] = &[
    ReasonPhrases {
        reason: NodeFault,
        steps: &[],
        phrases: &[
            "no space left on device",
            "disk quota exceeded",
            "input/output error",
            "too many open files",
            "cannot allocate memory",
            "no ip addresses available",
        ],
    },
    ReasonPhrases { reason: NodeFault, steps: &[NetworkPlugin], phrases: &["failed to find plugin"] },
    ReasonPhrases { reason: NodeFault, steps: &[Pull], phrases: &["read-only file system"] },
    ReasonPhrases { reason: Unreachable, steps: &[Other], phrases: &["logging driver: dial unix"] },
    ReasonPhrases {
        reason: DriverDown,
        steps: &[Pull, Other],
        phrases: &["connect to the docker daemon", "connect to docker", "dial unix"],
    },
    ReasonPhrases {
        reason: Waiting,
        steps: &[VaultRead, ConsulRead, ServiceQuery, VariableRead, Render],
        phrases: &["missing: "],
    },
    ReasonPhrases {
        reason: Invalid,
        steps: &[Render],
        phrases: &[
            "function … not defined",
            "no entry for key …",
            "open source file …",
            "parse: template:",
            "execute: template:",
        ],
    },
    ReasonPhrases {
        reason: Invalid,
        steps: &[Download],
        phrases: &["checksums did not match", "not supported for scheme", "gzip reader"],
    },
    ReasonPhrases { reason: Invalid, steps: &[Pull], phrases: &["no matching manifest", "invalid reference format"] },
    ReasonPhrases { reason: Invalid, steps: &[ConsulRead, ServiceQuery], phrases: &["no path to datacenter"] },
    ReasonPhrases {
        reason: Denied,
        steps: &[Pull],
        phrases: &[
            "access denied",
            "resource is denied",
            ": denied",
            ": unauthorized",
            "authentication required",
            "no basic auth credentials",
            "http 401",
            "http 403",
            "401 unauthorized",
            "403 forbidden",
        ],
    },
    ReasonPhrases {
        reason: Denied,
        steps: &[Download, VaultLogin, VaultRead, ConsulLogin, ConsulRead, ServiceQuery, VariableRead],
        phrases: &[
            "code: 401",
            "code: 403",
            "* permission denied",
            "error validating claims",
            "error validating token",
        ],
    },
    ReasonPhrases {
        reason: NotFound,
        steps: &[Pull],
        phrases: &["manifest unknown", "name unknown", "manifest for … not found", "…: not found", "no such image"],
    },
    ReasonPhrases { reason: NotFound, steps: &[Download], phrases: &["code: 404"] },
    ReasonPhrases { reason: NotFound, steps: &[Mount], phrases: &["does not exist"] },
    ReasonPhrases {
        reason: NotFound,
        steps: &[VaultLogin, VaultRead],
        phrases: &["role … could not be found", "no secret exists"],
    },
    ReasonPhrases {
        reason: Unreachable,
        steps: &[],
        phrases: &[
            "dial tcp …",
            "dial tcp: ",
            "dial unix",
            "connection refused",
            "connection reset",
            "no such host",
            "no route to host",
            "network is unreachable",
            "i/o timeout",
        ],
    },
    ReasonPhrases {
        reason: Unreachable,
        steps: &[Pull, Download, VaultLogin, VaultRead, ConsulLogin, ConsulRead, ServiceQuery, VariableRead],
        phrases: &[
            "handshake timeout",
            "timeout exceeded",
            "timed out",
            "deadline exceeded",
            ": eof",
            "unexpected eof",
            "x509: ",
            "is sealed",
            "no cluster leader",
            "toomanyrequests",
            "too many requests",
            "http 429",
            "code: 429",
            "code: 5",
            "http status: 5",
            "api error (5",
            "service unavailable",
            "bad gateway",
            "internal server error",
        ],
    },
    ReasonPhrases {
        reason: NotFound,
        steps: &[Other],
        phrases: &[
            "exec: …: executable file not found",
            "exec: …: stat",
            "binary … could not be found",
            "file … not found",
            "fork/exec …: no such file",
            "unable to find user …",
            "unable to find group …",
            "failed to identify user …",
            "network … not found",
            "no such container: …",
            "port … not found",
            "plugin … not found",
            "runtime specified …",
            "custom device …",
        ],
    },
    ReasonPhrases {
        reason: Invalid,
        steps: &[Other],
        phrases: &[
            "exec: …",
            "fork/exec …: permission denied",
            "fork/exec …: exec format error",
            "local docker image …: does not match",
            "is named …",
            "value for attribute …",
            "unknown log opt …",
            "invalid mount path: …",
            "invalid docker volume …",
            "working directory … is invalid",
            "runtime … is not allowed",
            "following capabilities: …",
        ],
    },
];
