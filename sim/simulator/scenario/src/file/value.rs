//! Reads and writes the values of a scenario file according to the forms of their keys.

use crate::file::call::Call;
use crate::file::keys::{Form, Key};
use crate::file::procedure::Procedure;
use crate::file::stamp::Stamp;
use crate::units::{self, Bounds};
use contract::time::{Duration, nanos};
use kernel::{FaultKind, Profile, Scope, Span};
use std::collections::BTreeSet;
use std::ops::Range;
use toml::de::DeValue;

/// Why a value was rejected.
pub enum Bad {
    /// It has the wrong type.
    Type,
    /// It has the right type but makes no sense; holds the reason.
    Content(String),
    /// It is not one of the key's names.
    Name,
}

/// A type of value that a key can hold.
pub trait Value: Sized {
    /// Parses the value in the file.
    fn read(key: &Key, value: &DeValue<'_>) -> Result<Self, Bad>;
    /// Formats it as in a file.
    fn write(&self, key: &Key) -> String;
}

/// A key with its value; a key without a value is omitted.
pub(crate) type Row = (&'static str, Option<String>);

/// The row of one of `keys`.
pub(super) fn shown<T: Value>(keys: &[Key], name: &'static str, value: Option<&T>) -> Row {
    (name, value.and_then(|value| Some(value.write(keys.iter().find(|key| key.name == name)?))))
}

/// A field of the scenario that a key sets.
pub trait Field {
    /// Formats it as in a file.
    fn show(&self, key: &Key) -> String;
}

impl<T: Value> Field for T {
    fn show(&self, key: &Key) -> String {
        self.write(key)
    }
}

/// The number in an integer value: `None` if it is not an integer, an error if it is negative or too large.
pub fn integer(value: &DeValue<'_>) -> Option<Result<u64, ()>> {
    let number = value.as_integer()?;
    Some(u64::from_str_radix(number.as_str(), number.radix()).map_err(|_| ()))
}

/// The number in a float or an integer value.
pub fn float(value: &DeValue<'_>) -> Option<f64> {
    match value {
        DeValue::Float(number) => number.as_str().parse().ok(),
        DeValue::Integer(_) => integer(value)?.ok().map(|number| number as f64),
        _ => None,
    }
}

fn text<T>(value: &DeValue<'_>, parse: fn(&str) -> Result<T, String>) -> Result<T, Bad> {
    parse(value.as_str().ok_or(Bad::Type)?).map_err(Bad::Content)
}

/// A TOML basic string.
pub fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}

macro_rules! numbers {
    ($($type:ty),*) => {
        $(#[allow(clippy::cast_lossless, reason = "one of them has the machine's width")]
        impl Value for $type {
            fn read(key: &Key, value: &DeValue<'_>) -> Result<Self, Bad> {
                number(key, value).map(|number| number as $type)
            }
            fn write(&self, key: &Key) -> String {
                if let Form::Chance = key.form { units::show_ppm(*self as u64) } else { self.to_string() }
            }
        })*
    };
}
numbers!(u32, u64, usize);

/// A whole number within its declared bounds, the end of a span of them, or a fraction in parts per million.
fn number(key: &Key, value: &DeValue<'_>) -> Result<u64, Bad> {
    if let Form::Chance = key.form {
        return match float(value).ok_or(Bad::Type)? {
            fraction if (0.0..=1.0).contains(&fraction) => Ok((fraction * 1e6).round() as u64),
            _ => Err(Bad::Content(format!("`{}` must lie in 0.0..=1.0", key.name))),
        };
    }
    if let (Form::Numbers(..), Some(_)) = (key.form, value.as_str()) {
        return Bounds::read(key, value).map(|bounds| bounds.most);
    }
    let number = integer(value).ok_or(Bad::Type)?;
    within(key, number.map(Bounds::exactly)).map(|bounds| bounds.least)
}

/// Checks that bounds lie within those of the key.
fn within(key: &Key, bounds: Result<Bounds, ()>) -> Result<Bounds, Bad> {
    let (Form::Integer(least, most) | Form::Numbers(least, most)) = key.form else { return Err(Bad::Type) };
    let inside = bounds.ok().filter(|bounds| least <= bounds.least && bounds.most <= most);
    inside.ok_or_else(|| Bad::Content(format!("`{}` must lie in {least}..={most}", key.name)))
}

/// A number or a size, or a span from which each seed draws one.
impl Value for Bounds {
    fn read(key: &Key, value: &DeValue<'_>) -> Result<Self, Bad> {
        let number = integer(value).map(|number| number.map(Bounds::exactly));
        match (key.form, number) {
            (Form::Sizes, Some(size)) => size.map_err(|()| Bad::Content("a size must not be negative".to_owned())),
            (Form::Sizes, None) => text(value, units::sizes),
            (_, Some(number)) => within(key, number),
            (_, None) => within(key, Ok(text(value, units::numbers)?)),
        }
    }
    fn write(&self, key: &Key) -> String {
        let show = if let Form::Sizes = key.form { units::show_bytes } else { |number: u64| number.to_string() };
        quoted(&units::show_bounds(*self, show))
    }
}

/// A whole number or a span of them. Unlike [`Bounds`], a single number is written without quotes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Count(pub(crate) Bounds);

impl Value for Count {
    fn read(key: &Key, value: &DeValue<'_>) -> Result<Self, Bad> {
        Bounds::read(key, value).map(Count)
    }
    fn write(&self, _: &Key) -> String {
        numbers(self.0)
    }
}

/// A whole number, or a span of them.
pub(super) fn numbers(Bounds { least, most }: Bounds) -> String {
    if least == most { most.to_string() } else { quoted(&format!("{least}..{most}")) }
}

impl Value for Stamp {
    fn read(key: &Key, value: &DeValue<'_>) -> Result<Self, Bad> {
        match integer(value) {
            Some(Ok(version)) if version > Stamp::CURRENT.0.into() => {
                Err(Bad::Content(format!("behaviour {version} is newer than this build: upgrade Stormproof")))
            }
            _ => u32::read(key, value).map(Stamp),
        }
    }
    fn write(&self, _: &Key) -> String {
        self.0.to_string()
    }
}

impl Value for bool {
    fn read(_: &Key, value: &DeValue<'_>) -> Result<Self, Bad> {
        value.as_bool().ok_or(Bad::Type)
    }
    fn write(&self, _: &Key) -> String {
        self.to_string()
    }
}

/// One name, or a list of names.
impl Value for Vec<String> {
    fn read(_: &Key, value: &DeValue<'_>) -> Result<Self, Bad> {
        let name = |value: &DeValue<'_>| value.as_str().map(str::to_owned).ok_or(Bad::Type);
        match value.as_array() {
            Some(list) => list.iter().map(|item| name(item.get_ref())).collect(),
            None => Ok(vec![name(value)?]),
        }
    }
    fn write(&self, _: &Key) -> String {
        names(self)
    }
}

/// Statuses of replies. That of HTTP is a number, and those of databases are text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Statuses(pub(crate) Vec<String>);

impl Value for Statuses {
    fn read(key: &Key, value: &DeValue<'_>) -> Result<Self, Bad> {
        let status = |value: &DeValue<'_>| match (integer(value), value.as_str()) {
            (Some(Ok(code @ 300..600)), _) => Ok(code.to_string()),
            (_, Some(text)) if !text.is_empty() && text.chars().all(|it| it.is_ascii_alphanumeric()) => {
                Ok(text.to_owned())
            }
            _ => Err(Bad::Content(format!("`{}` takes the statuses of errors, such as 409 or \"23505\"", key.name))),
        };
        let items = value.as_array().map_or_else(|| vec![value], |list| list.iter().map(|it| it.get_ref()).collect());
        items.into_iter().map(status).collect::<Result<_, _>>().map(Statuses)
    }
    fn write(&self, _: &Key) -> String {
        names(&self.0)
    }
}

/// When a server that has exited is started again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restart {
    /// Also after exit code 0.
    Always,
    /// Only after an error, and perhaps only so often.
    OnFailure(Option<u32>),
}

impl Restart {
    fn parse(text: &str) -> Result<Restart, String> {
        match (text, text.strip_prefix("on-failure:").and_then(|most| most.parse().ok())) {
            ("always", _) => Ok(Restart::Always),
            ("no", _) => Ok(Restart::OnFailure(Some(0))),
            // As in Docker, a limit of zero is none.
            ("on-failure", _) | (_, Some(0)) => Ok(Restart::OnFailure(None)),
            (_, Some(most)) => Ok(Restart::OnFailure(Some(most))),
            _ => Err(r#"`restart` must be "always", "on-failure", "on-failure:3" or "no""#.to_owned()),
        }
    }

    pub(crate) fn word(self) -> String {
        match self {
            Restart::Always => "always".to_owned(),
            Restart::OnFailure(None) => "on-failure".to_owned(),
            Restart::OnFailure(Some(0)) => "no".to_owned(),
            Restart::OnFailure(Some(most)) => format!("on-failure:{most}"),
        }
    }
}

/// Types that are written as text, each with its parser and its formatter.
macro_rules! texts {
    ($($type:ty: $read:expr, $write:expr;)*) => {
        $(impl Value for $type {
            fn read(_: &Key, value: &DeValue<'_>) -> Result<Self, Bad> {
                text(value, $read)
            }
            fn write(&self, _: &Key) -> String {
                let write: fn(&$type) -> String = $write;
                quoted(&write(self))
            }
        })*
    };
}
texts! {
    String: |text| Ok(text.to_owned()), Clone::clone;
    Duration: units::duration, |time| units::show_nanos(nanos(*time));
    Call: |text| text.to_owned().try_into(), |call| (*call).into();
    Restart: Restart::parse, |restart| restart.word();
    Span: units::span, |span| units::show_span(*span);
    Range<u64>: units::seeds, |seeds| format!("{}..{}", seeds.start, seeds.end);
}

/// Types with a word for each of their values.
macro_rules! words {
    ($($type:ty: $all:expr;)*) => {
        $(impl Value for $type {
            fn read(_: &Key, value: &DeValue<'_>) -> Result<Self, Bad> {
                let word = value.as_str().ok_or(Bad::Type)?;
                $all.into_iter().find(|(known, _)| *known == word).map(|(_, it)| it).ok_or(Bad::Name)
            }
            fn write(&self, _: &Key) -> String {
                quoted($all.into_iter().find(|(_, it)| it == self).map_or("", |(word, _)| word))
            }
        })*
    };
}
words! {
    FaultKind: FaultKind::ALL.map(|kind| (kind.name(), kind));
    Procedure: Procedure::ALL.iter().copied();
    Scope: Scope::ALL;
    Profile: Profile::all().map(|profile| (profile.name(), profile));
}

/// Numbers of occurrences, from 1.
impl Value for BTreeSet<u32> {
    fn read(key: &Key, value: &DeValue<'_>) -> Result<Self, Bad> {
        let bad = || Bad::Content(format!("`{}` must hold whole numbers from 1 to {}", key.name, u32::MAX));
        let number = |value: &DeValue<'_>| match integer(value).ok_or(Bad::Type)? {
            Ok(number) if number > 0 => u32::try_from(number).map_err(|_| bad()),
            _ => Err(bad()),
        };
        value.as_array().ok_or(Bad::Type)?.iter().map(|item| number(item.get_ref())).collect()
    }
    fn write(&self, _: &Key) -> String {
        format!("[{}]", self.iter().map(u32::to_string).collect::<Vec<_>>().join(", "))
    }
}

/// `swarm.preempt`, with one bit for each number of its list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Preemptions(pub(crate) u32);

impl Value for Preemptions {
    fn read(key: &Key, value: &DeValue<'_>) -> Result<Self, Bad> {
        if let Some(is_on) = value.as_bool() {
            return Ok(Preemptions(if is_on { u32::MAX } else { 0 }));
        }
        let bad = || Bad::Content(format!("`{}` must be true, false or a list of whole numbers below 32", key.name));
        let mut bits = 0;
        for item in value.as_array().ok_or_else(bad)? {
            let number = integer(item.get_ref()).and_then(Result::ok);
            bits |= 1 << number.filter(|number| *number < u64::from(u32::BITS)).ok_or_else(bad)?;
        }
        Ok(Preemptions(bits))
    }
    fn write(&self, _: &Key) -> String {
        match self.0 {
            0 => false.to_string(),
            u32::MAX => true.to_string(),
            bits => format!("{:?}", Vec::from_iter((0..u32::BITS).filter(|number| bits >> number & 1 == 1))),
        }
    }
}

/// The draws of a step.
impl Value for Vec<u64> {
    fn read(key: &Key, value: &DeValue<'_>) -> Result<Self, Bad> {
        let bad = || Bad::Content(format!("`{}` must be a list of whole numbers from 0, such as [1, 0, 16]", key.name));
        let items = value.as_array().ok_or_else(bad)?;
        items.iter().map(|item| integer(item.get_ref()).and_then(Result::ok).ok_or_else(bad)).collect()
    }
    fn write(&self, _: &Key) -> String {
        format!("{self:?}")
    }
}

/// Identities of messages, in the form in which they are printed.
impl Value for BTreeSet<u64> {
    fn read(_: &Key, value: &DeValue<'_>) -> Result<Self, Bad> {
        let identity = |value: &DeValue<'_>| {
            let text = value.as_str().ok_or(Bad::Type)?;
            let read = u64::from_str_radix(text, 16).ok().filter(|_| text.len() == 16);
            read.ok_or_else(|| Bad::Content(format!("`{text}` is not a message identity: write 16 hexadecimal digits")))
        };
        match value.as_array() {
            Some(list) => list.iter().map(|item| identity(item.get_ref())).collect(),
            None => identity(value).map(|identity| BTreeSet::from([identity])),
        }
    }
    fn write(&self, _: &Key) -> String {
        names(&self.iter().map(|identity| format!("{identity:016x}")).collect::<Vec<_>>())
    }
}

/// One name, or a list of them.
pub fn names(names: &[impl AsRef<str>]) -> String {
    match names {
        [one] => quoted(one.as_ref()),
        several => format!("[{}]", several.iter().map(|name| quoted(name.as_ref())).collect::<Vec<_>>().join(", ")),
    }
}

/// Linux has the same limits on a name in a path, and on a path.
pub(super) const NAME_MAX: usize = 255;
const PATH_MAX: usize = 4_095;

/// A program starts in the root directory, so a path means the same with and without a leading slash.
pub(super) fn path_on_disk(path: &str) -> Option<String> {
    let names: Vec<&str> = path.split('/').filter(|name| !matches!(*name, "" | ".")).collect();
    let is_name = |name: &&str| *name != ".." && name.len() <= NAME_MAX && !name.contains(char::is_control);
    let is_file = !names.is_empty() && !path.ends_with('/') && names.iter().all(is_name);
    Some(names.join("/")).filter(|path| is_file && path.len() < PATH_MAX)
}

/// Unlike a value, a key cannot be in triple quotes. A string of JSON never is.
pub(super) fn key(name: &str) -> String {
    let is_bare = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-'));
    if is_bare { name.to_owned() } else { serde_json::json!(name).to_string() }
}
