//! Where in the program an effect was called.

use std::sync::Arc;

/// Where in the program an effect was called: return addresses, innermost first. Empty unless a [`Finder`] is set.
#[derive(Clone, Debug, Default)]
pub struct Origin(pub Arc<[usize]>);

/// All origins are equal: the same effect may be called from two places.
impl PartialEq for Origin {
    fn eq(&self, _: &Origin) -> bool {
        true
    }
}
impl Eq for Origin {}

/// Finds out where in the program an effect is being called.
#[derive(Clone, Copy, Debug)]
pub struct Finder(pub fn() -> Origin);

impl Default for Finder {
    /// Finds nothing.
    fn default() -> Self {
        Finder(Origin::default)
    }
}

/// All finders are equal: they do not affect a run, so settings that differ only here are equal.
impl PartialEq for Finder {
    fn eq(&self, _: &Finder) -> bool {
        true
    }
}
