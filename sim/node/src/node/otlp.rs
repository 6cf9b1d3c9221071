//! Sends a node's metrics to an OpenTelemetry collector, as OTLP over HTTP with JSON, if the environment names one.
//!
//! Values are cumulative, so an export that is lost costs nothing but its moment. Neither the URL nor the headers are logged:
//! both may hold a secret.

mod collector;

use super::Monitor;
use super::series::{Point, Series};
use anyhow::{Context, Result};
use collector::Collector;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

/// OpenTelemetry's own default.
const EVERY_MS: u64 = 60_000;
/// `AGGREGATION_TEMPORALITY_CUMULATIVE`.
const CUMULATIVE: u8 = 2;

/// Exports on a thread of its own, for as long as the monitor exists.
pub(crate) fn start(monitor: &Arc<Monitor>, cluster: &str) -> Result<()> {
    let Some(collector) = Collector::from_environment()? else { return Ok(()) };
    let every =
        variable("METRIC_EXPORT_INTERVAL").map_or(Some(EVERY_MS), |text| text.parse().ok().filter(|ms| *ms > 0));
    let every = Duration::from_millis(every.context("OTEL_METRIC_EXPORT_INTERVAL: write milliseconds, such as 10000")?);
    let service = variable("SERVICE_NAME").unwrap_or_else(|| "stormproof".to_owned());
    let names = [
        ("service.name", service),
        ("service.namespace", cluster.to_owned()),
        ("service.instance.id", monitor.node.clone()),
    ];
    let resource = json!({ "attributes": attributes(&names) });
    let monitor = Arc::downgrade(monitor);
    let since = now();
    let export = move || {
        let mut last_failure = None;
        while let Some(series) = monitor.upgrade().map(|monitor| monitor.series()) {
            let metrics: Vec<Value> = series.iter().map(|series| metric(series, &since, &now())).collect();
            let scope = json!({ "scope": { "name": "stormproof" }, "metrics": metrics });
            let body = json!({ "resourceMetrics": [{ "resource": resource, "scopeMetrics": [scope] }] });
            let failure = collector.post(body.to_string()).err().map(|error| error.to_string());
            match &failure {
                _ if failure == last_failure => {}
                Some(why) => tracing::warn!(
                    "the OpenTelemetry collector does not take the metrics: {why}; check OTEL_EXPORTER_OTLP_*"
                ),
                None => tracing::info!("the OpenTelemetry collector takes the metrics again"),
            }
            last_failure = failure;
            std::thread::sleep(every);
        }
    };
    std::thread::Builder::new().name("otlp".to_owned()).spawn(export).context("cannot start the exporter's thread")?;
    Ok(())
}

/// The value of `OTEL_name`. An empty one counts as unset.
fn variable(name: &str) -> Option<String> {
    std::env::var(format!("OTEL_{name}")).ok().filter(|text| !text.is_empty())
}

/// OTLP writes numbers of 64 bits as strings.
fn now() -> String {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos().to_string()
}

fn attributes(labels: &[(&str, String)]) -> Value {
    labels.iter().map(|(key, value)| json!({ "key": key, "value": { "stringValue": value } })).collect()
}

fn metric(series: &Series, since: &str, now: &str) -> Value {
    let points = series.points.iter().map(|(labels, point)| {
        let mut object = match point {
            Point::Counter(value) | Point::Gauge(value) => json!({ "asDouble": *value as f64 }),
            Point::Histogram { sum, buckets } => json!({
                "sum": sum,
                "count": buckets.iter().map(|(_, count)| count).sum::<u64>().to_string(),
                "bucketCounts": buckets.iter().map(|(_, count)| count.to_string()).collect::<Value>(),
                "explicitBounds": buckets.iter().map(|(bound, _)| *bound).filter(|bound| bound.is_finite()).collect::<Value>(),
            }),
        };
        object["attributes"] = attributes(labels);
        object["startTimeUnixNano"] = since.into();
        object["timeUnixNano"] = now.into();
        object
    });
    let (kind, mut data) = match series.points[0].1 {
        Point::Counter(_) => ("sum", json!({ "aggregationTemporality": CUMULATIVE, "isMonotonic": true })),
        Point::Gauge(_) => ("gauge", json!({})),
        Point::Histogram { .. } => ("histogram", json!({ "aggregationTemporality": CUMULATIVE })),
    };
    data["dataPoints"] = points.collect();
    json!({ "name": series.name, "description": series.about, kind: data })
}
