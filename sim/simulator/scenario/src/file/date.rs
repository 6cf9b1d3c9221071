//! The key `date`: when a run begins, in whole seconds since 1970.

use super::keys::Key;
use super::value::{Bad, Value};
use jiff::{Timestamp, civil, tz::TimeZone};
use std::ops::RangeInclusive;
use toml::de::DeValue;
use toml::value::{Datetime, Offset};

/// The wall clock overflows in 2262, and a run may last 73 years.
const YEARS: RangeInclusive<u16> = 1970..=2150;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Date(pub(crate) u64);

impl Value for Date {
    fn read(_: &Key, value: &DeValue<'_>) -> Result<Self, Bad> {
        let parsed = value.as_datetime().copied().or_else(|| value.as_str()?.parse().ok());
        let why = "`date` must be a day from 1970 to 2150, or a whole second such as 2027-03-01T12:00:00Z";
        parsed.and_then(seconds).map(Date).ok_or_else(|| Bad::Content(why.to_owned()))
    }

    fn write(&self, _: &Key) -> String {
        let time = Timestamp::from_second(self.0.cast_signed()).expect("`read` accepts only these years");
        format!("\"{time}\"")
    }
}

fn seconds(Datetime { date, time, offset }: Datetime) -> Option<u64> {
    let date = date.filter(|date| YEARS.contains(&date.year))?;
    let day = civil::Date::new(date.year.cast_signed(), date.month.cast_signed(), date.day.cast_signed()).ok()?;
    let mut seconds = TimeZone::UTC.to_timestamp(day.into()).ok()?.as_second();
    if let Some(time) = time {
        if time.nanosecond.unwrap_or(0) != 0 {
            return None;
        }
        // TOML allows a 60th second, which a civil time does not have.
        seconds += i64::from(time.hour) * 3_600 + i64::from(time.minute) * 60 + i64::from(time.second.unwrap_or(0));
    }
    if let Some(Offset::Custom { minutes }) = offset {
        seconds -= 60 * i64::from(minutes);
    }
    let year = TimeZone::UTC.to_datetime(Timestamp::from_second(seconds).ok()?).year();
    YEARS.contains(&year.cast_unsigned()).then_some(seconds.cast_unsigned())
}
