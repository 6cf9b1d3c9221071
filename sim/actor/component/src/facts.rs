//! Facts: typed events that a process emits for oracles, the debugger and the report.
//!
//! A fact travels as a [`Fact`] and is read back as the same type, so code that reads a renamed field no longer
//! compiles. An oracle may also declare facts of others that it reads, such as those of hosts.

use crate::oracle::Violation;
use contract::history::Outcome;
use contract::{Fact, Observed, Time, Value};
use std::fmt;

/// The facts of one kind of process. Declare them with [`facts!`](crate::facts!).
pub trait Facts: Sized {
    /// Converts the fact into its untyped form.
    fn into_fact(self) -> Fact;
    /// Reads the fact from its untyped form; `None` if that is of another kind.
    fn read(fact: &Fact) -> Option<Result<Self, Unreadable>>;
    /// `false` promises that [`Facts::read`] gives `None` for every fact of this kind, so oracles need not see them.
    #[doc(hidden)]
    fn may_have_kind(kind: &str) -> bool {
        let _ = kind;
        true
    }
}

/// Reads a fact for an oracle; `None` if the fact is of another kind. A fact with a missing field, or one of another
/// type, is reported as a violation by `oracle`, never skipped.
pub fn read<F: Facts>(oracle: &'static str, seen: &Observed) -> Result<Option<F>, Violation> {
    F::read(&seen.mark).transpose().map_err(|error| Violation::invalid_fact(oracle, seen, &error.to_string()))
}

/// A fact of a known kind that lacks a field, or has one of another type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unreadable {
    /// The field.
    pub field: &'static str,
}

impl fmt::Display for Unreadable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` is missing or of another type", self.field)
    }
}

/// A type that a fact's field can have.
#[diagnostic::on_unimplemented(
    message = "a fact cannot have a field of the type `{Self}`",
    note = "use a whole number, `bool`, `String`, `Time` or `Value`, or a `Vec` or an `Option` of these"
)]
pub trait Field: Sized {
    /// Converts the field into a fact's value; `None` leaves it out.
    fn into_value(self) -> Option<Value>;
    /// Reads the field from a fact's value, if the fact has one; `None` if it is not of this type.
    fn from_value(value: Option<&Value>) -> Option<Self>;
}

/// Implements [`Field`]: how a type is written to a fact, and which values are read as that type.
macro_rules! fields {
    ($($(#[$why:meta])* $type:ty: $it:ident => $value:expr, $($read:pat => $made:expr),+;)+) => {
        $($(#[$why])*
        impl Field for $type {
            #[inline]
            fn into_value(self) -> Option<Value> {
                let $it = self;
                Some($value)
            }
            #[inline]
            fn from_value(value: Option<&Value>) -> Option<Self> {
                match value {
                    $($read => $made,)+
                    _ => None,
                }
            }
        })+
    };
}

fields! {
    u64: number => Value::Number(number), Some(Value::Number(number)) => Some(*number);
    u32: number => Value::from(number), Some(Value::Number(number)) => u32::try_from(*number).ok();
    usize: number => Value::from(number), Some(Value::Number(number)) => usize::try_from(*number).ok();
    i64: number => Value::from(number), Some(value) => value.integer()?.try_into().ok();
    i32: number => Value::from(number), Some(value) => value.integer()?.try_into().ok();
    Time: time => Value::Number(time.0), Some(Value::Number(nanos)) => Some(Time(*nanos));
    /// A missing flag is false.
    bool: flag => Value::Flag(flag), Some(Value::Flag(flag)) => Some(*flag), None => Some(false);
    /// An empty text is invalid.
    String: text => Value::Text(text), Some(Value::Text(text)) => (!text.is_empty()).then(|| text.clone());
    Value: value => value, Some(value) => Some(value.clone());
    Outcome: outcome => Value::from(outcome.word()), Some(Value::Text(word)) => {
        [Outcome::Ok, Outcome::Failed, Outcome::Unknown].into_iter().find(|outcome| outcome.word() == word)
    };
}

impl<T: Field> Field for Vec<T> {
    fn into_value(self) -> Option<Value> {
        let mut values = Vec::with_capacity(self.len());
        values.extend(self.into_iter().filter_map(Field::into_value));
        Some(Value::List(values))
    }
    fn from_value(value: Option<&Value>) -> Option<Self> {
        let Some(Value::List(values)) = value else { return None };
        // Collecting into an `Option` would not know the length.
        let mut fields = Vec::with_capacity(values.len());
        for value in values {
            fields.push(T::from_value(Some(value))?);
        }
        Some(fields)
    }
}

/// An optional field. An empty text counts as missing.
impl<T: Field> Field for Option<T> {
    fn into_value(self) -> Option<Value> {
        self.and_then(Field::into_value)
    }
    fn from_value(value: Option<&Value>) -> Option<Self> {
        match value {
            None => Some(None),
            Some(Value::Text(text)) if text.is_empty() => Some(None),
            some => T::from_value(some).map(Some),
        }
    }
}

/// Declares facts, each with its kind, and optionally its [`Meaning`](contract::fact::Meaning):
///
/// ```
/// component::facts! {
///     /// Facts that an account emits.
///     pub enum Fact {
///         /// An amount was booked.
///         Booked { id: u64, amount: u64 } = "bank.booked",
///         /// Nothing is left.
///         Empty = "bank.empty" as Notice,
///     }
/// }
/// # use {component::Facts, contract::fact::Meaning};
/// # let fact = Fact::Empty.into_fact();
/// # assert_eq!(fact.meaning(), Some(Meaning::Notice));
/// # assert_eq!(Fact::read(&fact), Some(Ok(Fact::Empty)));
/// ```
#[macro_export]
#[doc(alias = "marks")]
macro_rules! facts {
    ($(#[$meta:meta])* $vis:vis enum $name:ident {
        $($(#[$variant_meta:meta])* $variant:ident
            $({ $($(#[$field_meta:meta])* $field_vis:vis $field:ident: $type:ty),* $(,)? })?
            = $kind:literal $(as $meaning:ident)?),+ $(,)?
    }) => {
        $(#[$meta])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[allow(missing_docs, reason = "a fact is documented as a whole")]
        $vis enum $name {
            $($(#[$variant_meta])* $variant $({ $($(#[$field_meta])* $field: $type),* })?),+
        }

        impl $crate::Facts for $name {
            fn into_fact(self) -> $crate::contract::Fact {
                match self {
                    $($name::$variant { $($($field),*)? } => {
                        let stated = [$($((stringify!($field), $crate::facts::Field::into_value($field))),*)?];
                        $crate::facts::build($kind, stated)$(.with_meaning($crate::contract::fact::Meaning::$meaning))?
                    }),+
                }
            }

            fn read(fact: &$crate::contract::Fact) -> Option<::core::result::Result<Self, $crate::Unreadable>> {
                match &*fact.kind {
                    $($kind => {
                        let fields = || Ok($name::$variant {
                            $($($field: $crate::facts::Field::from_value(fact.get(stringify!($field)))
                                .ok_or($crate::Unreadable { field: stringify!($field) })?),*)?
                        });
                        Some(fields())
                    })+
                    _ => None,
                }
            }

            fn may_have_kind(kind: &str) -> bool {
                [$($kind),+].contains(&kind)
            }
        }
    };
}

/// Builds the untyped form of a fact, without the fields that are left out.
#[doc(hidden)]
pub fn build<const N: usize>(kind: &'static str, stated: [(&'static str, Option<Value>); N]) -> Fact {
    let mut facts = Vec::with_capacity(N);
    facts.extend(stated.into_iter().filter_map(|(name, value)| Some((name.into(), value?))));
    Fact { kind: kind.into(), fields: facts }
}
