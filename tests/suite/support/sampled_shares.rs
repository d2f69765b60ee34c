//! Compares the review in a Markdown report with samples of Nomad's API.
//!
//! Samples measure each stretch in which a service is down or degraded to within one interval, and they miss shorter
//! stretches. The tolerance is therefore one interval for each sampled stretch, and one more for those that were missed.

pub struct ServiceSample {
    /// The counts hold from this second until the next sample.
    pub second: f64,
    pub working: u32,
    pub wanted: u32,
}

struct SampledTime {
    seconds: f64,
    tolerance: f64,
}

/// Returns the cells after the job's name in the review. The name may lack its namespace.
pub fn review_cells<'m>(markdown: &'m str, job: &str) -> Option<Vec<&'m str>> {
    let review = markdown.split_once("\n## Review of the period\n")?.1.split("\n## ").next()?;
    review.lines().find_map(|line| {
        let mut cells = line.strip_prefix("| ")?.strip_suffix(" |")?.split(" | ");
        let name = cells.next()?.trim_matches('`');
        (name == job || name.ends_with(&format!("/{job}"))).then(|| cells.collect())
    })
}

/// Reads a length such as `3 min 11 s`.
pub fn seconds_in(cell: &str) -> f64 {
    match cell {
        "none" => 0.0,
        "under 1 s" => 0.5,
        _ => cell.parse::<jiff::SignedDuration>().unwrap().as_secs_f64(),
    }
}

/// Returns a sentence for each figure in `cells` that the samples contradict. They were taken every `interval` seconds.
pub fn disagreements(job: &str, cells: &[&str], samples: &[ServiceSample], interval: f64) -> Vec<String> {
    let samples = after_first_start(samples);
    let wanted = time_when(samples, interval, |sample| sample.wanted > 0).seconds;
    let down = time_when(samples, interval, |sample| sample.wanted > 0 && sample.working == 0);
    let degraded = time_when(samples, interval, |sample| (1..sample.wanted).contains(&sample.working));
    let share: f64 = cells[0].split('%').next().unwrap().parse().unwrap();
    let mut found = Vec::new();
    for (what, reported, sampled, tolerance) in [
        ("percent worked", share, 100.0 - 100.0 * down.seconds / wanted, 100.0 * down.tolerance / wanted),
        ("seconds down", seconds_in(cells[1]), down.seconds, down.tolerance),
        ("seconds degraded", seconds_in(cells[2]), degraded.seconds, degraded.tolerance),
    ] {
        if (reported - sampled).abs() > tolerance {
            found.push(format!("{job}: {reported} {what}, but the samples show {sampled:.2} ± {tolerance:.2}"));
        }
    }
    found
}

/// The review leaves out a first start that took less than a minute.
fn after_first_start(samples: &[ServiceSample]) -> &[ServiceSample] {
    let samples = &samples[samples.iter().position(|sample| sample.wanted > 0).unwrap_or(0)..];
    let started = samples.iter().position(|sample| sample.wanted > 0 && sample.working >= sample.wanted);
    match started {
        Some(started) if samples[started].second - samples[0].second < 60.0 => &samples[started..],
        _ => samples,
    }
}

fn time_when(samples: &[ServiceSample], interval: f64, holds: fn(&ServiceSample) -> bool) -> SampledTime {
    let seconds = samples.windows(2).filter(|pair| holds(&pair[0])).map(|pair| pair[1].second - pair[0].second).sum();
    let stretches = samples.chunk_by(|a, b| holds(a) == holds(b)).filter(|stretch| holds(&stretch[0])).count();
    SampledTime { seconds, tolerance: interval * (stretches + 1) as f64 }
}
