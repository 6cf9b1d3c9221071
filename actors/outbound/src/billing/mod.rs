//! The highest possible cost and the actual cost of a call to OpenAI or Anthropic.
//!
//! A [`Quote`] is made from the request, and sets the reservation. A meter then reads the vendor's usage fields from the
//! reply. A *job*, such as a batch, reports its usage in the reply to a later request; see [`Job`](super::evidence::Job).

mod endpoint;
mod estimate;
mod failure;
mod fields;
mod meter;
mod nested;
mod quote;
mod reading;
mod tools;
mod usage;

pub(super) use meter::Meter;
pub use quote::Quote;

fn contains(bytes: &[u8], wanted: &str) -> bool {
    memchr::memmem::find(bytes, wanted.as_bytes()).is_some()
}
