//! Sets how strong a fault is.

use kernel::{FaultSpec, Span};

pub fn with_chance(mut spec: FaultSpec, chance_ppm: u32) -> FaultSpec {
    spec.fault_mut().unwrap().chance_ppm = chance_ppm;
    spec
}

pub fn with_amount(mut spec: FaultSpec, amount: Span) -> FaultSpec {
    spec.fault_mut().unwrap().amount = amount;
    spec
}
