//! The HTTP header with which a server or the directory asks for a pause.

use contract::Duration;
use jiff::fmt::rfc2822::DateTimeParser;

/// Reads `Retry-After`: seconds, or a date such as `Sun, 06 Nov 1994 08:49:37 GMT`. `wall` is in microseconds since 1970.
/// `None` if the header is malformed or its date has passed.
pub fn retry_after(header: &str, wall: i64) -> Option<Duration> {
    let header = header.trim();
    if !header.is_empty() && header.bytes().all(|byte| byte.is_ascii_digit()) {
        // A wait beyond 64 bits is still a wait.
        return Some(Duration::from_secs(header.parse().unwrap_or(u64::MAX)));
    }
    let date = DateTimeParser::new().relaxed_weekday(true).parse_timestamp(header).ok()?;
    u64::try_from(date.as_microsecond().checked_sub(wall)?).ok().map(Duration::from_micros)
}

#[cfg(test)]
mod tests {
    use super::*;
    use jiff::Timestamp;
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
            seconds in 0..Timestamp::MAX.as_second(), now in 0..1_i64 << 58, wall: i64, at: Index, damage in ".{0,3}",
        ) {
            let date = Timestamp::from_second(seconds).unwrap();
            let mut header = date.strftime("Sun, %d %b %Y %H:%M:%S GMT").to_string();
            let wait = u64::try_from(seconds * 1_000_000 - now).ok().map(Duration::from_micros);
            prop_assert_eq!(retry_after(&header, now), wait);
            let at = at.index(header.len());
            header.replace_range(at..=at, &damage);
            retry_after(&header, wall);
        }
    }
}
