//! Whole numbers in the notations of spreadsheets: `3.0`, `3,0`, `1.25E+03`, `1 250`.

use super::name::is_digits;
use super::{Decimal, ReadError, quoted};

pub(super) fn parse(text: &str, decimal: Option<Decimal>) -> Result<u32, ReadError> {
    if let Ok(weight @ 1..) = text.parse::<u32>() {
        return Ok(weight);
    }
    let with = |mark| number(text, mark).filter(|_| decimal.is_none_or(|it| it == mark));
    let value = match (with(Decimal::Point), with(Decimal::Comma)) {
        (Some(point), Some(comma)) if point != comma => {
            return Err(ReadError::new(format!(
                "the weight {} is ambiguous: {point} with --decimal point, and {comma} with --decimal comma",
                quoted(text)
            )));
        }
        (point, comma) => point.or(comma),
    };
    let remedy = match value {
        Some(value) if value < 0.0 || value > f64::from(u32::MAX) || value.fract() != 0.0 => "rescale the weights",
        Some(0.0) => "remove the row",
        Some(value) => return Ok(value as u32),
        None => "write it with the digits 0 to 9",
    };
    Err(ReadError::new(format!("the weight {} is not a whole number from 1 to {}; {remedy}", quoted(text), u32::MAX)))
}

/// The value of `text`, if it is well-formed with this decimal mark.
fn number(text: &str, decimal: Decimal) -> Option<f64> {
    let (mark, other) = if decimal == Decimal::Point { ('.', ',') } else { (',', '.') };
    let grouping = [other, ' ', '\u{a0}', '\u{202f}', '\'', '\u{2019}'];
    let (whole, fraction) = text.split_once(mark).unwrap_or((text, ""));
    if let Some((first, rest)) = whole.split_once(grouping) {
        let leads = is_digits(first) && first.len() <= 3 && !first.starts_with('0');
        if !leads || !rest.split(grouping).all(|group| group.len() == 3 && is_digits(group)) {
            return None;
        }
    }
    let mut plain = whole.replace(grouping, "");
    if !fraction.is_empty() {
        plain.extend([".", fraction]);
    }
    plain.parse().ok().filter(|value: &f64| value.is_finite())
}
