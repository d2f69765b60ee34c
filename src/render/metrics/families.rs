//! Collects series into *families*, which are the series of one metric, and writes them in Prometheus's text format.

use prometheus::TextEncoder;
use prometheus::proto::{Counter, Gauge, LabelPair, Metric, MetricFamily, MetricType};

use super::Observation;
use crate::error::Error;
use crate::render::text::visible;
use crate::types::text::cut;

/// The maximum number of characters in a label for people. The limit is needed because a task can fail with pages of
/// text.
const MAX_TEXT_LENGTH: usize = 600;

pub(super) struct Families {
    /// Every series gets this label, so that one Prometheus can watch several clusters.
    cluster_id: String,
    families: Vec<MetricFamily>,
}

pub(super) struct Series {
    labels: Vec<LabelPair>,
    value: f64,
}

impl Series {
    pub fn new(value: f64) -> Self {
        Series { labels: Vec::new(), value }
    }

    /// Adds a label that identifies the series. An empty label is left out, because Prometheus treats it as missing.
    pub fn label(mut self, name: &str, value: &str) -> Self {
        if !value.is_empty() {
            let mut label = LabelPair::default();
            label.set_name(name.to_owned());
            label.set_value(visible(value).into_owned());
            self.labels.push(label);
        }
        self
    }

    /// Adds a label with a shell command. A command that is too long is left out rather than cut, because a part of it
    /// could do something else.
    pub fn command(self, name: &str, line: &str) -> Self {
        self.text(name, if cut(line, MAX_TEXT_LENGTH) == line { line } else { "" })
    }

    /// Adds a label for people to read, and cuts it if it is too long.
    pub fn text(self, name: &str, text: &str) -> Self {
        self.label(name, &cut(text, MAX_TEXT_LENGTH))
    }
}

impl Families {
    pub fn new(observation: Option<&Observation>) -> Self {
        Families {
            cluster_id: observation.map(|observation| observation.cluster_id.clone()).unwrap_or_default(),
            families: Vec::new(),
        }
    }

    /// Adds a gauge with several series. If there are no series, the metric is left out.
    pub fn gauges(&mut self, name: &str, help: &str, series: impl IntoIterator<Item = Series>) {
        self.add(name, help, MetricType::GAUGE, series.into_iter().collect());
    }

    /// Adds a gauge with one series. If the value is `None`, the metric is left out.
    pub fn gauge(&mut self, name: &str, help: &str, value: impl Into<Option<f64>>) {
        self.gauges(name, help, value.into().map(Series::new));
    }

    pub fn counter(&mut self, name: &str, help: &str, value: u64) {
        self.add(name, help, MetricType::COUNTER, vec![Series::new(value as f64)]);
    }

    fn add(&mut self, name: &str, help: &str, kind: MetricType, series: Vec<Series>) {
        if series.is_empty() {
            return;
        }
        let metric = |series: Series| {
            let Series { labels, value } = series.label("cluster_id", &self.cluster_id);
            let mut metric = Metric::from_label(labels);
            if kind == MetricType::COUNTER {
                let mut counter = Counter::default();
                counter.set_value(value);
                metric.set_counter(counter);
            } else {
                let mut gauge = Gauge::default();
                gauge.set_value(value);
                metric.set_gauge(gauge);
            }
            metric
        };
        let mut family = MetricFamily::default();
        family.set_name(format!("raftscope_{name}"));
        family.set_help(help.to_owned());
        family.set_field_type(kind);
        family.set_metric(series.into_iter().map(metric).collect());
        self.families.push(family);
    }

    pub fn text(&self) -> Result<String, Error> {
        let text = TextEncoder::new().encode_to_string(&self.families);
        text.map_err(|error| Error::Internal(format!("cannot write the metrics: {error}")))
    }
}

/// Converts a time to Unix seconds, with the precision of milliseconds that Prometheus uses.
pub(super) fn unix_seconds(time: jiff::Timestamp) -> f64 {
    time.as_millisecond() as f64 / 1000.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_label_has_a_control_character() {
        let mut families = Families::new(None);
        families.gauges("job_down", "Down.", [Series::new(1.0).label("job_id", "a\x1b[2J\x07")]);
        assert!(families.text().unwrap().contains(r#"job_id="a\\u{1b}[2J\\u{7}""#));
    }
}
