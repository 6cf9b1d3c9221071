//! The key `before` of a crash: the call that it cuts off.

use crate::file::diagnostic::listed;
use kernel::{EffectKind, NextEffect};

/// A value such as `sync` or `sync 3`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Call(pub(crate) NextEffect);

impl From<NextEffect> for Call {
    fn from(effect: NextEffect) -> Call {
        Call(effect)
    }
}

impl From<Call> for String {
    fn from(Call(NextEffect { kind, skipped }): Call) -> String {
        if skipped == 0 { kind.word().to_owned() } else { format!("{} {}", kind.word(), u32::from(skipped) + 1) }
    }
}

impl TryFrom<String> for Call {
    type Error = String;

    fn try_from(text: String) -> Result<Call, String> {
        let (word, nth) = text.trim().split_once(' ').unwrap_or((text.trim(), "1"));
        let kind = EffectKind::ALL.into_iter().find(|kind| kind.word() == word).ok_or_else(|| {
            format!("`{word}` is no kind of call; the kinds are {}", listed(EffectKind::ALL.map(EffectKind::word)))
        })?;
        let skipped = nth.trim().parse::<u8>().ok().and_then(|nth| nth.checked_sub(1));
        let skipped = skipped.ok_or_else(|| format!("the number after `{word}` must lie in 1..={}", u8::MAX))?;
        Ok(Call(NextEffect { kind, skipped }))
    }
}
