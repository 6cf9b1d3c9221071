//! Tests over the whole project.

mod actors;
mod determinism;
mod faults;
mod isolation;
mod mistakes;
mod operator;
mod oracles;
mod shrinking;
mod stepper;
mod story;
mod story_subject;
mod sweeps;
mod tempo;

/// As in the program: simulated runs allocate a lot.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
