//! Dates and times: what RFC 3339 and ISO 8601 have in common, always with a time zone.

use std::fmt::{self, Debug, Display, Formatter};
use std::ops::Range;
use std::str::FromStr;

use serde::{Deserialize, Serialize, Serializer};

use super::SyntaxError;

/// The part before the fraction and the time zone, with zeros for digits.
const TEMPLATE: &[u8] = b"0000-00-00T00:00:00";
const FRACTION_DIGITS_MAX: usize = 20;
const SECOND: i64 = 1_000_000;
const DAY: i64 = 86_400 * SECOND;
/// Four digits for the year.
const RANGE: Range<i64> = day_number(0, 1, 1) * DAY..day_number(10_000, 1, 1) * DAY;

/// A moment, to the microsecond. The protocol only compares moments, so the text is not kept.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(try_from = "String")]
pub struct Datetime(i64);

impl Datetime {
    /// From microseconds since 1970. `None` outside the years 0 to 9999.
    pub fn new(microseconds: i64) -> Option<Self> {
        RANGE.contains(&microseconds).then_some(Self(microseconds))
    }

    /// Microseconds since 1970.
    pub fn microseconds(self) -> i64 {
        self.0
    }

    /// Reads `1985-04-12T23:20:50.123Z` or a time in another zone. Digits after the sixth of a fraction are dropped.
    pub fn parse(text: &str) -> Result<Self, SyntaxError> {
        let (start, rest) = text.as_bytes().split_at_checked(TEMPLATE.len()).ok_or(SyntaxError::Datetime)?;
        if !matches(start, TEMPLATE) {
            return Err(SyntaxError::Datetime);
        }
        let (fraction, rest) = fraction(rest)?;
        let zone = zone(rest)?;

        let date = (number(&start[..4]), number(&start[5..7]), number(&start[8..10]));
        let day = day_number(date.0, date.1, date.2);
        let minutes = time_of_day(&start[11..16])?;
        let seconds = number(&start[17..]);
        // The thirtieth of February has a number too, but it is that of another date.
        if !(1..=12).contains(&date.1) || calendar_date(day) != date || seconds > 59 {
            return Err(SyntaxError::NoSuchTime);
        }
        Self::new(day * DAY + ((minutes - zone) * 60 + seconds) * SECOND + fraction).ok_or(SyntaxError::NoSuchTime)
    }
}

/// The microseconds of a fraction, and what follows it.
fn fraction(text: &[u8]) -> Result<(i64, &[u8]), SyntaxError> {
    let Some(text) = text.strip_prefix(b".") else { return Ok((0, text)) };
    let count = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
    if !(1..=FRACTION_DIGITS_MAX).contains(&count) {
        return Err(SyntaxError::Datetime);
    }
    let digits = text[..count].iter().copied().chain([b'0'; 6]).take(6);
    Ok((digits.fold(0, |value, digit| value * 10 + i64::from(digit - b'0')), &text[count..]))
}

/// By how many minutes the zone is ahead of UTC. RFC 3339 reads `-00:00` as an unknown zone, ISO 8601 forbids it.
fn zone(text: &[u8]) -> Result<i64, SyntaxError> {
    match text {
        b"Z" => Ok(0),
        b"-00:00" => Err(SyntaxError::Datetime),
        [sign @ (b'+' | b'-'), offset @ ..] if matches(offset, b"00:00") => {
            time_of_day(offset).map(|minutes| if *sign == b'-' { -minutes } else { minutes })
        }
        _ => Err(SyntaxError::Datetime),
    }
}

/// The minutes that `hh:mm` stands for.
fn time_of_day(text: &[u8]) -> Result<i64, SyntaxError> {
    let hours = number(&text[..2]);
    let minutes = number(&text[3..5]);
    if hours < 24 && minutes < 60 { Ok(hours * 60 + minutes) } else { Err(SyntaxError::NoSuchTime) }
}

fn matches(text: &[u8], template: &[u8]) -> bool {
    let same = |(byte, expected): (&u8, &u8)| if *expected == b'0' { byte.is_ascii_digit() } else { byte == expected };
    text.len() == template.len() && text.iter().zip(template).all(same)
}

/// `digits` matched a template.
fn number(digits: &[u8]) -> i64 {
    digits.iter().fold(0, |value, digit| value * 10 + i64::from(digit - b'0'))
}

/// Four hundred years always have the same number of days.
const ERA_DAYS: i64 = 146_097;
/// From the first of March of the year 0 to the first of January 1970.
const EPOCH: i64 = 719_468;

/// Days since 1970. Counts years from March, so that a leap day is the last day of its year.
const fn day_number(year: i64, month: i64, day: i64) -> i64 {
    let year = if month < 3 { year - 1 } else { year };
    let era = year.div_euclid(400);
    let year = year.rem_euclid(400);
    let day_of_year = ((month + 9) % 12 * 153 + 2) / 5 + day - 1;
    era * ERA_DAYS + year * 365 + year / 4 - year / 100 + day_of_year - EPOCH
}

/// The year, month and day of a day number.
fn calendar_date(day: i64) -> (i64, i64, i64) {
    let day = day + EPOCH;
    let era = day.div_euclid(ERA_DAYS);
    let day = day.rem_euclid(ERA_DAYS);
    // Without its leap days, an era has years of 365 days.
    let year = (day - day / 1_460 + day / 36_524 - day / 146_096) / 365;
    let day = day - (year * 365 + year / 4 - year / 100);
    let month = (day * 5 + 2) / 153;
    let date = (era * 400 + year, (month + 2) % 12 + 1, day - (month * 153 + 2) / 5 + 1);
    if date.1 < 3 { (date.0 + 1, date.1, date.2) } else { date }
}

/// In UTC, with three digits for the fraction, or six if it needs them.
impl Display for Datetime {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        let (year, month, day) = calendar_date(self.0.div_euclid(DAY));
        let seconds = self.0.rem_euclid(DAY) / SECOND;
        let fraction = self.0.rem_euclid(SECOND);
        let hours = seconds / 3_600;
        let minutes = seconds / 60 % 60;
        let seconds = seconds % 60;
        write!(formatter, "{year:04}-{month:02}-{day:02}T{hours:02}:{minutes:02}:{seconds:02}.")?;
        if fraction % 1_000 == 0 {
            write!(formatter, "{:03}Z", fraction / 1_000)
        } else {
            write!(formatter, "{fraction:06}Z")
        }
    }
}

impl Debug for Datetime {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        Display::fmt(self, formatter)
    }
}

impl FromStr for Datetime {
    type Err = SyntaxError;

    fn from_str(text: &str) -> Result<Self, SyntaxError> {
        Self::parse(text)
    }
}

impl TryFrom<String> for Datetime {
    type Error = SyntaxError;

    fn try_from(text: String) -> Result<Self, SyntaxError> {
        Self::parse(&text)
    }
}

impl Serialize for Datetime {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
