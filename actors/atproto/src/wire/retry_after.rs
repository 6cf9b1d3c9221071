//! The HTTP header with which a server or the directory asks for a pause.

use crate::identity::syntax::Datetime;
use contract::Duration;

const MONTHS: [&str; 12] = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/// Reads `Retry-After`: seconds, or a date such as `Sun, 06 Nov 1994 08:49:37 GMT`. `wall` is in microseconds since 1970.
/// `None` if the header is malformed or its date has passed.
pub fn retry_after(header: &str, wall: i64) -> Option<Duration> {
    match header.split_whitespace().take(7).collect::<Vec<_>>()[..] {
        // A wait beyond 64 bits is still a wait.
        [seconds] if seconds.bytes().all(|byte| byte.is_ascii_digit()) => {
            Some(Duration::from_secs(seconds.parse().unwrap_or(u64::MAX)))
        }
        [_, day, month, year, time, "GMT"] => {
            let month = MONTHS.iter().position(|name| *name == month)? + 1;
            let date = Datetime::parse(&format!("{year}-{month:02}-{day}T{time}Z")).ok()?;
            u64::try_from(date.microseconds().checked_sub(wall)?).ok().map(Duration::from_micros)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::sample::Index;
    use proptest::test_runner::RngSeed;

    #[test]
    fn seconds_and_dates_say_the_same() {
        let eight = Some(Duration::from_secs(8));
        let headers = ["8", "Thu, 01 Jan 1970 00:00:09 GMT", "Thu, 01 Jan 1970 00:00:00 GMT", "-1", ""];
        assert_eq!(headers.map(|header| retry_after(header, 1_000_000)), [eight, eight, None, None, None]);
        assert_eq!(retry_after(headers[1], i64::MIN), None);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

        #[test]
        fn any_number_of_seconds_is_a_wait(seconds: u128, shift in 0..128_u32, wall: i64) {
            let expected = Duration::from_secs((seconds >> shift).try_into().unwrap_or(u64::MAX));
            prop_assert_eq!(retry_after(&(seconds >> shift).to_string(), wall), Some(expected));
        }

        #[test]
        fn a_date_is_read_exactly_and_damage_never_panics(
            seconds in 0..253_402_300_800_i64, now in 0..1_i64 << 58, wall: i64, at: Index, damage in ".{0,3}",
        ) {
            let date = Datetime::new(seconds * 1_000_000).unwrap().to_string();
            let month = MONTHS[date[5..7].parse::<usize>().unwrap() - 1];
            let mut header = format!("Sun, {} {month} {} {} GMT", &date[8..10], &date[..4], &date[11..19]);
            let wait = u64::try_from(seconds * 1_000_000 - now).ok().map(Duration::from_micros);
            prop_assert_eq!(retry_after(&header, now), wait);
            let at = at.index(header.len());
            header.replace_range(at..=at, &damage);
            retry_after(&header, wall);
        }
    }
}
