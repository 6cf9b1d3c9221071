//! What hosted code can ask of the simulator, and tell it.

use crate::abi::private;
use crate::setup::Setup;
use crate::zone::Zone;
use component::Facts;
use contract::Fact;
use std::ffi::CString;
use std::hash::{BuildHasher, RandomState};
use std::sync::OnceLock;

struct Cluster {
    me: String,
    zone: Zone,
}

/// Set only in a copy, whose code runs only in guest mode.
static CLUSTER: OnceLock<Cluster> = OnceLock::new();

pub(super) fn begin(setup: &Setup) {
    CLUSTER.get_or_init(|| Cluster { me: setup.name.clone(), zone: Zone::of(setup) });
}

pub(super) fn zone() -> &'static Zone {
    static EMPTY: Zone = Zone { peers: Vec::new(), aliases: Vec::new(), is_dockers: false };
    CLUSTER.get().map_or(&EMPTY, |cluster| &cluster.zone)
}

/// The name of this node, such as `server-0`. Empty outside the simulator.
pub fn node() -> String {
    CLUSTER.get().map_or_default(|cluster| cluster.me.clone())
}

/// The names of the nodes of `role`, in order. Each is a host name. Empty outside the simulator.
pub fn nodes(role: &str) -> Vec<String> {
    zone().peers.iter().filter(|peer| peer.role == role).map(|peer| peer.name.clone()).collect()
}

/// One of the options, each as likely as the others. In the simulator the seed decides.
///
/// Within a [step](crate::steps), the shrinker prefers earlier options, so put the simplest first.
///
/// # Panics
/// If there is none.
pub fn choose<T>(options: impl IntoIterator<Item = T, IntoIter: ExactSizeIterator>) -> T {
    let mut options = options.into_iter();
    let count = options.len();
    let drawn = random().checked_rem(count as u64).map(|nth| super::steps::draw(nth as usize, count));
    drawn.and_then(|nth| options.nth(nth)).expect("there is an option to choose")
}

pub(super) fn is_simulated() -> bool {
    CLUSTER.get().is_some()
}

/// A text for a call to the host.
pub(super) fn text(text: &str) -> CString {
    CString::new(text.replace('\0', "\\0")).unwrap_or_default()
}

/// Each `RandomState` has other keys, and the first ones come from `getrandom`.
pub(super) fn random() -> u64 {
    RandomState::new().hash_one(())
}

/// Reports a fact to the oracles. Does nothing outside the simulator.
pub fn report(fact: impl Facts) {
    mark(&fact.into_fact());
}

/// Reports a fact to the oracles. Does nothing outside the simulator.
pub fn mark(fact: &Fact) {
    if is_simulated() {
        // SAFETY: this is a copy, and the call takes a reference to a fact.
        unsafe { super::call(private::FACT, [std::ptr::from_ref(fact) as usize]) };
    }
}
