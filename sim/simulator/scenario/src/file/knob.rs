//! Reads and writes the knob values of scenario files, in the unit and range that the role declares. From a span of
//! values, each seed draws one.

use crate::file::NodeGroup;
use crate::file::diagnostic::{Diagnostic, Sink, unknown};
use crate::file::reader::{self, Place, Placed};
use crate::file::value::{Bad, float, integer};
use crate::units::{self, Bounds, show_bounds};
use contract::knobs::{Knob, TEXT_MAX, Unit};
use contract::plan::Role;
use std::collections::BTreeMap;
use toml::de::DeValue;

/// The knobs of one role that a file sets.
pub type Set = BTreeMap<&'static str, Bounds>;

/// Reads `knob = value` into a group's settings. If it is wrong, reports that.
pub(super) fn read_into(group: &mut NodeGroup, name: &str, place: Place, value: &Placed<'_>, sink: &Sink) {
    let knob = group.role.knobs.iter().find(|knob| knob.name == name && knob.default_text().is_some());
    match knob.zip(value.get_ref().as_str().filter(|text| text.len() <= TEXT_MAX)) {
        Some((knob, text)) => _ = group.texts.insert(knob.name, text.to_owned()),
        None => group.set.extend(read(&group.role, name, place, value, sink)),
    }
}

/// Reads `knob = value` or `knob = span` of `role`. If it is wrong, reports that and returns `None`.
pub fn read(role: &Role, name: &str, place: Place, value: &Placed<'_>, sink: &Sink) -> Option<(&'static str, Bounds)> {
    let Some(knob) = role.knobs.iter().find(|knob| knob.name == name) else {
        let known: Vec<&str> = role.knobs.iter().map(|knob| knob.name).collect();
        sink.push(unknown(&format!("knob of `{}`", role.name), name, place, &known));
        return None;
    };
    let report = |message: String, label: String| {
        let help = format!("{}; default {} = {}", knob.about, knob.name, show(knob, knob.default));
        sink.push(Diagnostic { message, span: value.span(), label, help: Some(help) });
        None
    };
    match bounds(knob, value.get_ref()) {
        Ok(bounds) if knob.least <= bounds.least && bounds.most <= knob.most => Some((knob.name, bounds)),
        Ok(_) => report(format!("knob `{name}` must lie in {}", range(knob)), "out of range".to_owned()),
        Err(Bad::Content(why)) => report(why, "not valid here".to_owned()),
        Err(Bad::Type | Bad::Name) => {
            report(format!("knob `{name}` must be {}", expected(knob.unit)), reader::found(value))
        }
    }
}

/// A knob's value as written in a file.
pub fn show(knob: &Knob, value: u64) -> String {
    show_set(knob, Bounds::exactly(value))
}

/// A knob's value or span as written in a file.
pub fn show_set(knob: &Knob, set: Bounds) -> String {
    let format: fn(u64) -> String = match knob.unit {
        Unit::Count => |count| count.to_string(),
        Unit::Bytes => units::show_bytes,
        Unit::Time => units::show_nanos,
        Unit::Rate => units::show_ppm,
        Unit::Flag => |flag| (flag != 0).to_string(),
        Unit::Text { default } => return show_text(default),
    };
    let is_quoted = set.least < set.most || matches!(knob.unit, Unit::Bytes | Unit::Time);
    let text = show_bounds(set, format);
    if is_quoted { format!("\"{text}\"") } else { text }
}

/// The value of a text knob as written in a file.
pub fn show_text(text: &str) -> String {
    super::value::quoted(text)
}

/// The range of legal values, as shown to users.
pub fn range(knob: &Knob) -> String {
    match knob.unit {
        Unit::Text { .. } => "text".to_owned(),
        _ => format!("{}..={}", show(knob, knob.least), show(knob, knob.most)),
    }
}

fn expected(unit: Unit) -> &'static str {
    match unit {
        Unit::Count => "a whole number or a span, as in 8 or \"1..16\"",
        Unit::Bytes => "a size or a span, as in 4096 or \"4KiB..64KiB\"",
        Unit::Time => "a duration or a span, as in \"250ms\" or \"1s..5s\"",
        Unit::Rate => "a rate per second or a span, as in 50.0 or \"0.5..200\"",
        Unit::Flag => "true or false",
        Unit::Text { .. } => "text of at most 64 KiB, which no operator changes",
    }
}

/// The value or span in the knob's unit.
fn bounds(knob: &Knob, value: &DeValue<'_>) -> Result<Bounds, Bad> {
    let outside = || Bad::Content(format!("knob `{}` must lie in {}", knob.name, range(knob)));
    if knob.unit == Unit::Flag {
        if value.as_str() == Some("false..true") {
            return Ok(Bounds { least: 0, most: 1 });
        }
        return value.as_bool().map(|on| Bounds::exactly(u64::from(on))).ok_or(Bad::Type);
    }
    if let Some(text) = value.as_str() {
        let parsed = match knob.unit {
            Unit::Count | Unit::Flag => units::numbers(text),
            Unit::Bytes => units::sizes(text),
            Unit::Time => units::times(text),
            Unit::Rate => units::rates(text),
            Unit::Text { .. } => return Err(Bad::Type),
        };
        return parsed.map_err(Bad::Content);
    }
    let number = match knob.unit {
        Unit::Rate => match float(value).ok_or(Bad::Type)? {
            rate if (0.0..=1e12).contains(&rate) => (rate * 1e6).round() as u64,
            _ => return Err(outside()),
        },
        Unit::Count | Unit::Bytes => integer(value).ok_or(Bad::Type)?.map_err(|()| outside())?,
        Unit::Time | Unit::Flag | Unit::Text { .. } => return Err(Bad::Type),
    };
    Ok(Bounds::exactly(number))
}

/// The least and the most that a seed can make of a knob that the file leaves open.
pub fn reach(knob: &Knob) -> Bounds {
    Bounds { least: legal(knob, knob.default / 8), most: legal(knob, knob.default.max(1).saturating_mul(8)) }
}

/// The nearest value that the knob allows and that is easy to read.
pub(crate) fn legal(knob: &Knob, value: u64) -> u64 {
    let value = if matches!(knob.unit, Unit::Time | Unit::Rate) { units::rounded(value) } else { value };
    value.clamp(knob.least, knob.most)
}
