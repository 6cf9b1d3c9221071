//! The key `date`: when a run begins, in whole seconds since 1970.

use super::keys::Key;
use super::value::{Bad, Value};
use std::ops::RangeInclusive;
use toml::de::DeValue;
use toml::value::{Datetime, Offset};

const DAY: u64 = 86_400;
/// The wall clock overflows in 2262, and a run may last 73 years.
const YEARS: RangeInclusive<u16> = 1970..=2150;

#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Date(pub(crate) u64);

impl Value for Date {
    fn read(_: &Key, value: &DeValue<'_>) -> Result<Self, Bad> {
        let parsed = value.as_datetime().copied().or_else(|| value.as_str()?.parse().ok());
        let why = "`date` must be a day from 1970 to 2150, or a whole second such as 2027-03-01T12:00:00Z";
        parsed.and_then(seconds).map(Date).ok_or_else(|| Bad::Content(why.to_owned()))
    }

    fn write(&self, _: &Key) -> String {
        let mut days = self.0 / DAY;
        let time = format!("{:02}:{:02}:{:02}", self.0 % DAY / 3_600, self.0 % 3_600 / 60, self.0 % 60);
        for (year, month) in months() {
            match days.checked_sub(days_in(year, month)) {
                Some(rest) => days = rest,
                None => return format!("\"{year}-{month:02}-{:02}T{time}Z\"", days + 1),
            }
        }
        unreachable!("`read` accepts only these years")
    }
}

fn seconds(Datetime { date, time, offset }: Datetime) -> Option<u64> {
    let date = date.filter(|date| YEARS.contains(&date.year))?;
    let mut seconds = seconds_before(date.year, date.month) + u64::from(date.day - 1) * DAY;
    if let Some(time) = time {
        if time.nanosecond.unwrap_or(0) != 0 {
            return None;
        }
        seconds += u64::from(time.hour) * 3_600 + u64::from(time.minute) * 60 + u64::from(time.second.unwrap_or(0));
    }
    if let Some(Offset::Custom { minutes }) = offset {
        seconds = seconds.checked_add_signed(-60 * i64::from(minutes))?;
    }
    (seconds < seconds_before(YEARS.end() + 1, 1)).then_some(seconds)
}

fn seconds_before(year: u16, month: u8) -> u64 {
    months().take_while(|earlier| *earlier < (year, month)).map(|(year, month)| days_in(year, month) * DAY).sum()
}

fn months() -> impl Iterator<Item = (u16, u8)> {
    YEARS.flat_map(|year| (1..=12).map(move |month| (year, month)))
}

fn days_in(year: u16, month: u8) -> u64 {
    match month {
        2 if year.is_multiple_of(4) && year != 2100 => 29,
        2 => 28,
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}
