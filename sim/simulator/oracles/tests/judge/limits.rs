//! Limits (SIZE): what it must reject and accept.

use crate::kind;
use component::trial::check;

#[test]
fn a_full_queue_is_a_fault_but_an_oversized_message_is_a_bug() {
    check(kind("limits"), "edge system.overflow from=1\nedge system.unsendable to=1 why=put   <- SIZE");
}
