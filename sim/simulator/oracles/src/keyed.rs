//! The form `[key argument]`, which the inputs of several models share.

use contract::Value;

/// The two items of a list that has exactly two.
pub(crate) fn pair(value: &Value) -> Option<(&Value, &Value)> {
    let Value::List(items) = value else { return None };
    let [first, second] = &items[..] else { return None };
    Some((first, second))
}
