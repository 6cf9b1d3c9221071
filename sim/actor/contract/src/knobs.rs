//! Knobs: a component's limits, intervals, page and batch sizes, each with a default and a legal range.
//!
//! A component declares its knobs, and a scenario sets them. A sweep draws them from their
//! ranges, so that even small runs reach the limits.

use crate::time::{Duration, nanos};
use std::collections::BTreeMap;

/// The unit of a knob's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// A number of items.
    Count,
    /// Bytes.
    Bytes,
    /// Nanoseconds; written as `"250ms"` or `"5s"` in a scenario.
    Time,
    /// Millionths of an event per second; written as `50.0` (per second) in a scenario.
    Rate,
    /// 0 or 1; written as `true` or `false` in a scenario.
    Flag,
    /// Text, which only a file sets. Its number is always 0.
    Text {
        /// The text if no file sets it.
        default: &'static str,
    },
}

/// The longest text of a knob, in bytes.
pub const TEXT_MAX: usize = 64 << 10;

/// One knob as its component declares it.
#[derive(Clone, Copy, Debug)]
pub struct Knob {
    /// The name in scenario files.
    pub name: &'static str,
    /// One sentence for `stormproof list`.
    pub about: &'static str,
    /// The unit of the values below.
    pub unit: Unit,
    /// The value if the scenario does not set it.
    pub default: u64,
    /// The smallest legal value.
    pub least: u64,
    /// The largest legal value.
    pub most: u64,
    /// Whether seeds leave it alone: only scenario files and `shrink` set it.
    pub steady: bool,
}

impl Knob {
    /// A number of items.
    pub const fn count(name: &'static str, about: &'static str, default: u64, least: u64, most: u64) -> Knob {
        Knob { name, about, unit: Unit::Count, default, least, most, steady: false }
    }
    /// A size in bytes.
    pub const fn bytes(name: &'static str, about: &'static str, default: u64, least: u64, most: u64) -> Knob {
        Knob { name, about, unit: Unit::Bytes, default, least, most, steady: false }
    }
    /// A duration; arguments in milliseconds.
    pub const fn millis(name: &'static str, about: &'static str, default: u64, least: u64, most: u64) -> Knob {
        const MS: u64 = 1_000_000;
        Knob { name, about, unit: Unit::Time, default: default * MS, least: least * MS, most: most * MS, steady: false }
    }
    /// A rate; arguments in events per second.
    pub const fn rate(name: &'static str, about: &'static str, default: u64, least: u64, most: u64) -> Knob {
        const M: u64 = 1_000_000;
        Knob { name, about, unit: Unit::Rate, default: default * M, least: least * M, most: most * M, steady: false }
    }
    /// A switch.
    pub const fn flag(name: &'static str, about: &'static str, default: bool) -> Knob {
        Knob { name, about, unit: Unit::Flag, default: default as u64, least: 0, most: 1, steady: false }
    }
    /// Text.
    pub const fn text(name: &'static str, about: &'static str, default: &'static str) -> Knob {
        Knob { name, about, unit: Unit::Text { default }, default: 0, least: 0, most: 0, steady: true }
    }
    /// Its default, if it is text.
    pub const fn default_text(&self) -> Option<&'static str> {
        if let Unit::Text { default } = self.unit { Some(default) } else { None }
    }
}

/// The values of one role's knobs in one run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Knobs {
    values: BTreeMap<&'static str, u64>,
    texts: BTreeMap<&'static str, String>,
}

impl Knobs {
    /// Every declared knob at its default.
    pub fn defaults(declared: &[Knob]) -> Self {
        Knobs {
            values: declared.iter().map(|knob| (knob.name, knob.default)).collect(),
            texts: declared.iter().filter_map(|knob| Some((knob.name, knob.default_text()?.to_owned()))).collect(),
        }
    }

    /// Sets a knob that is declared as text.
    pub fn set_text(&mut self, name: &'static str, text: String) {
        assert!(self.texts.insert(name, text).is_some(), "knob {name:?} is not declared as text");
    }

    /// The value of a knob that is declared as text.
    pub fn text(&self, name: &str) -> &str {
        self.texts.get(name).unwrap_or_else(|| panic!("knob {name:?} is not declared as text"))
    }

    /// Sets a declared knob. Panics if the value is outside its range.
    pub fn set(&mut self, knob: &Knob, value: u64) {
        assert!((knob.least..=knob.most).contains(&value), "knob {}: {value} lies outside its range", knob.name);
        self.values.insert(knob.name, value);
    }

    /// A knob's value, in its unit. Panics if the knob was not declared.
    pub fn get(&self, name: &str) -> u64 {
        match self.values.get(name) {
            Some(value) => *value,
            None => panic!("knob {name:?} is not declared by its role"),
        }
    }

    /// A size or a count as `usize`.
    pub fn size(&self, name: &str) -> usize {
        usize::try_from(self.get(name)).unwrap_or(usize::MAX)
    }

    /// A duration.
    pub fn time(&self, name: &str) -> Duration {
        Duration::from_nanos(self.get(name))
    }

    /// A switch.
    pub fn flag(&self, name: &str) -> bool {
        self.get(name) != 0
    }

    /// The time between two events at this rate; an hour for a rate of zero.
    pub fn interval(&self, name: &str) -> Duration {
        match self.get(name) {
            0 => Duration::from_secs(3600),
            rate => {
                Duration::from_nanos((u128::from(nanos(Duration::from_secs(1))) * 1_000_000 / u128::from(rate)) as u64)
            }
        }
    }

    /// Names and values, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, u64)> + '_ {
        self.values.iter().map(|(&name, &value)| (name, value))
    }
}
