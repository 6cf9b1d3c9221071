//! What each oracle must reject and accept, and what it waits for.

mod accounts;
mod audits;
mod replays;
mod repositories;
mod streams;
