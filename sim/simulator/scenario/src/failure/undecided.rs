//! The advice that runs and sweeps give when an oracle has left facts undecided.

/// What to change so that an oracle decides all of its facts.
pub fn how_to_decide(oracle: &str) -> &'static str {
    match oracle {
        "linearizability" => "use more keys or fewer clients, and write each value only once",
        "causal" => "write each value only once, and use no `cas`",
        _ => "make the workload smaller or simpler, or let the oracle search for longer",
    }
}
