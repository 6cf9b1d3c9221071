//! Protects names from spreadsheets, and recognises names that one has damaged.

use super::rows::is_padding;

/// Excel shows and saves longer numbers with an exponent.
const SHOWN_DIGITS: usize = 11;
/// Spreadsheets replace later digits with zeros.
pub(super) const EXACT_DIGITS: usize = 15;
const MONTHS: &str = "january february march april may june july august september october november december";
/// Letters inside numbers and times: `1e5`, `2020-01-01T10:00Z`, `3 pm`.
const NUMERIC_WORDS: [&str; 7] = ["e", "t", "z", "a", "p", "am", "pm"];

pub(super) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

pub(super) fn escape(name: &str) -> String {
    if needs_escape(name) { format!("'{name}") } else { name.to_owned() }
}

/// The name, if [`escape`] would have added this cell's apostrophe. Any other apostrophe belongs to the name.
pub(super) fn unescape(cell: &str) -> Option<&str> {
    cell.trim_start_matches(is_padding).strip_prefix('\'').filter(|name| needs_escape(name))
}

fn needs_escape(name: &str) -> bool {
    // A name that looks escaped is escaped once more.
    let name = name.trim_start_matches('\'');
    if is_digits(name) {
        return name.len() > SHOWN_DIGITS || (name.len() > 1 && name.starts_with('0'));
    }
    name.starts_with(['=', '+', '-', '@', '#'])
        || name.trim_matches(is_padding) != name
        || ["true", "false"].iter().any(|it| name.eq_ignore_ascii_case(it))
        || is_like_number_or_date(name)
}

fn is_like_number_or_date(name: &str) -> bool {
    let is_numeric = |word: String| {
        (word.len() >= 3 && MONTHS.split(' ').any(|month| month.starts_with(&word)))
            || (NUMERIC_WORDS.contains(&word.as_str()) && !name.starts_with(char::is_alphabetic))
    };
    let words = name.split(|it: char| !it.is_alphabetic()).filter(|word| !word.is_empty());
    name.contains(char::is_numeric) && !name.ends_with('\'') && words.map(str::to_lowercase).all(is_numeric)
}

/// Whether this is a long number in exponent notation, such as `7.20576E+17`. A hash such as `7e17` is not.
pub(super) fn has_exponent(name: &str) -> bool {
    let Some((mantissa, exponent)) = name.split_once(['e', 'E']) else { return false };
    let is_mantissa = match mantissa.split_once(['.', ',']) {
        Some((whole, fraction)) => is_digits(whole) && is_digits(fraction),
        None => is_digits(mantissa) && exponent.starts_with('+'),
    };
    is_mantissa && exponent.parse().is_ok_and(|it: usize| it >= SHOWN_DIGITS)
}

/// The digits of a long number that a spreadsheet would lose.
pub(super) fn inexact_digits(name: &str) -> Option<&str> {
    (name.len() > EXACT_DIGITS && is_digits(name) && !name.starts_with('0')).then(|| &name[EXACT_DIGITS..])
}

/// `7` for `7.0`, which a column of floating-point numbers makes of it.
pub(super) fn without_zero_fraction(name: &str) -> Option<&str> {
    let (whole, fraction) = name.split_once(['.', ','])?;
    (is_digits(whole) && is_digits(fraction) && fraction.bytes().all(|it| it == b'0')).then_some(whole)
}
