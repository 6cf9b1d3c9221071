//! Dates in ISO 8601 (and RFC 3339), such as `2026-11-21T16:30:00.123Z`.

use contract::Wall;
use jiff::Timestamp;

/// Formats a date as ISO 8601 in UTC, to the millisecond.
pub fn iso(wall: Wall) -> String {
    let time = Timestamp::from_millisecond(wall.0.div_euclid(1_000_000));
    format!("{:.3}", time.expect("64 bits of nanoseconds span the years 1677 to 2262 only"))
}

/// Reads a date with its time zone; `None` for other texts, and for dates that a [`Wall`] cannot hold.
pub fn parse(text: &str) -> Option<Wall> {
    text.parse::<Timestamp>().ok()?.as_nanosecond().try_into().ok().map(Wall)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_are_those_of_the_calendar() {
        for (seconds, expected) in [
            (0, "1970-01-01T00:00:00.000Z"),
            (951_782_400, "2000-02-29T00:00:00.000Z"),
            (4_107_542_399, "2100-02-28T23:59:59.000Z"),
            (-1, "1969-12-31T23:59:59.000Z"),
            (1_795_278_645, "2026-11-21T16:30:45.000Z"),
        ] {
            assert_eq!(iso(Wall(seconds * 1_000_000_000)), expected);
            assert_eq!(parse(expected), Some(Wall(seconds * 1_000_000_000)));
        }
        for text in ["yesterday", "2026-1-1", "2026-02-30T00:00:00.000Z", "9999-12-31T23:59:59.000Z"] {
            assert_eq!(parse(text), None, "{text}");
        }
        assert_eq!(iso(Wall(1_999_999)), "1970-01-01T00:00:00.001Z");
    }
}
