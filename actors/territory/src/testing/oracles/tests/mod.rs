//! What each judge must reject and accept, and what it waits for.

mod growths;
mod hubs;
mod managers;
mod outages;
mod recoverable;
mod rewind;
mod shadows;
mod territories;
mod topology;
