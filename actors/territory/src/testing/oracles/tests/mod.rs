//! Histories that each oracle must reject, accept or wait on.

mod growths;
mod hubs;
mod managers;
mod outages;
mod recoverable;
mod rewind;
mod shadows;
mod territories;
mod topology;
