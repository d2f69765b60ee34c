//! The flags for Prometheus metrics, which `doctor` and the recorder share.

use clap::Args;
use raftscope::render::metrics::{DEFAULT_LIMIT, MetricsServer};

use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

#[derive(Args, Debug, Default)]
pub struct MetricsFlags {
    /// While following, serve Prometheus metrics at http://ADDR/metrics, such as 127.0.0.1:9650. `:9650` listens on
    /// every interface.
    #[arg(long, value_name = "ADDR", requires = "follow")]
    metrics_listen: Option<String>,
    /// Export at most N incidents, N problems and N jobs. The default is 2000.
    #[arg(long, value_name = "N")]
    metrics_limit: Option<usize>,
}

impl MetricsFlags {
    pub fn limit(&self) -> usize {
        self.metrics_limit.unwrap_or(DEFAULT_LIMIT)
    }

    /// Starts the server of the metrics, if `--metrics-listen` was given.
    pub fn serve(&self, reporter: &Reporter) -> Result<Option<MetricsServer>, CommandError> {
        let Some(address) = &self.metrics_listen else { return Ok(None) };
        let server = MetricsServer::start(address, self.limit()).map_err(|error| {
            let hint = if error.kind() == std::io::ErrorKind::InvalidInput { "; try 127.0.0.1:9650" } else { "" };
            CommandError::usage(format!("cannot serve the metrics on `{address}`: {error}{hint}"))
        })?;
        reporter.note(format!("serving metrics at http://{}/metrics", server.address()));
        Ok(Some(server))
    }
}
