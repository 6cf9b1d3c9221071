//! Reads the settings of a role from a cluster file: one value each, in the units of scenario files.

use contract::knobs::{Knob, Knobs, TEXT_MAX, Unit};
use toml::de::DeValue;

/// Time units in nanoseconds.
const TIMES: [(&str, u64); 7] = [
    ("ns", 1),
    ("us", 1_000),
    ("ms", 1_000_000),
    ("s", 1_000_000_000),
    ("m", 60_000_000_000),
    ("h", 3_600_000_000_000),
    ("d", 86_400_000_000_000),
];
/// Size units in bytes.
const SIZES: [(&str, u64); 4] = [("B", 1), ("KiB", 1 << 10), ("MiB", 1 << 20), ("GiB", 1 << 30)];

/// Sets the knob; `None` if the value is malformed or out of range.
pub(crate) fn set(knobs: &mut Knobs, knob: &Knob, value: &DeValue<'_>) -> Option<()> {
    match knob.unit {
        Unit::Text { .. } => knobs.set_text(knob.name, value.as_str().filter(|it| it.len() <= TEXT_MAX)?.to_owned()),
        _ => knobs.set(knob, read(knob, value)?),
    }
    Some(())
}

/// The number in the setting's unit.
fn read(knob: &Knob, value: &DeValue<'_>) -> Option<u64> {
    let number = match knob.unit {
        Unit::Flag => value.as_bool().map(u64::from),
        Unit::Time => value.as_str().and_then(|text| quantity(text, &TIMES)),
        Unit::Bytes => value.as_str().map_or_else(|| integer(value), |text| quantity(text, &SIZES)),
        Unit::Count => integer(value),
        Unit::Text { .. } => None,
        Unit::Rate => match value {
            DeValue::Float(number) => number.as_str().parse().ok().and_then(|rate: f64| scaled(rate, 1_000_000)),
            _ => integer(value).and_then(|rate| rate.checked_mul(1_000_000)),
        },
    };
    number.filter(|number| (knob.least..=knob.most).contains(number))
}

/// The remedy for an invalid value.
pub(crate) fn help(knob: &Knob) -> String {
    let [least, most, default] = [knob.least, knob.most, knob.default].map(|value| show(knob.unit, value));
    match knob.unit {
        Unit::Text { .. } => format!("write text in quotes, of at most {TEXT_MAX} bytes; the default is {default}"),
        _ => format!("write a value from {least} to {most}; the default is {default}"),
    }
}

fn integer(value: &DeValue<'_>) -> Option<u64> {
    let number = value.as_integer()?;
    u64::from_str_radix(number.as_str(), number.radix()).ok()
}

/// A number with a unit, such as `1.5s`.
fn quantity(text: &str, units: &[(&str, u64)]) -> Option<u64> {
    let (number, unit) = text.split_at(text.find(|c: char| c.is_ascii_alphabetic())?);
    let (_, size) = units.iter().find(|(name, _)| *name == unit)?;
    scaled(number.trim_end().parse().ok()?, *size)
}

fn scaled(number: f64, size: u64) -> Option<u64> {
    let scaled = (number * size as f64).round();
    (0.0..u64::MAX as f64).contains(&scaled).then_some(scaled as u64)
}

/// A value as it is written in a file.
fn show(unit: Unit, value: u64) -> String {
    let largest = |units: &[(&str, u64)]| {
        let fits = units.iter().rev().find(|(_, size)| value >= *size && value.is_multiple_of(*size));
        let (name, size) = fits.unwrap_or(&units[0]);
        format!("\"{}{name}\"", value / size)
    };
    match unit {
        Unit::Flag => (value != 0).to_string(),
        Unit::Time => largest(&TIMES),
        Unit::Bytes => largest(&SIZES),
        Unit::Count => value.to_string(),
        Unit::Text { default } => format!("{default:?}"),
        Unit::Rate => (value as f64 / 1e6).to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(knob: &Knob, text: &str) -> Option<u64> {
        let source = format!("x = {text}");
        let table = toml::de::DeTable::parse(&source).unwrap();
        let (_, value) = table.get_ref().iter().next().unwrap();
        read(knob, value.get_ref())
    }

    #[test]
    fn a_text_setting_takes_only_text() {
        let knob = Knob::text("url", "", "http://payments");
        let mut knobs = Knobs::defaults(&[knob]);
        assert_eq!((set(&mut knobs, &knob, &DeValue::Boolean(true)), knobs.text("url")), (None, "http://payments"));
        assert_eq!(set(&mut knobs, &knob, &DeValue::String("x".repeat(TEXT_MAX + 1).into())), None);
        assert_eq!((set(&mut knobs, &knob, &DeValue::String("1..5".into())), knobs.text("url")), (Some(()), "1..5"));
    }

    #[test]
    fn each_unit_reads_its_own_form_and_only_legal_values() {
        let time = Knob::millis("t", "", 300, 50, 5_000);
        assert_eq!(parse(&time, "\"1.5s\""), Some(1_500_000_000));
        assert_eq!(help(&time), "write a value from \"50ms\" to \"5s\"; the default is \"300ms\"");
        for bad in ["\"6s\"", "\"-1s\"", "300", "\"300\"", "\"3 parsecs\"", "\"nans\"", "\"infs\"", "true"] {
            assert_eq!(parse(&time, bad), None, "{bad}");
        }
        let bytes = Knob::bytes("b", "", 4096, 1, 1 << 30);
        assert_eq!([parse(&bytes, "\"64KiB\""), parse(&bytes, "0x10")], [Some(65_536), Some(16)]);
        assert_eq!(parse(&Knob::count("c", "", 1, 0, 9), "9"), Some(9));
        assert_eq!(parse(&Knob::rate("r", "", 1, 0, 9), "0.5"), Some(500_000));
        assert_eq!(parse(&Knob::flag("f", "", false), "true"), Some(1));
        assert!(parse(&Knob::count("c", "", 1, 0, 9), "-1").is_none());
    }
}
