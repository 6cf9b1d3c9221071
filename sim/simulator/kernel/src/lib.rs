//! A deterministic discrete-event simulator for actors of the contract.
//!
//! A [`World`] is a value: it can be cloned, stepped, healed and inspected. It knows no
//! component and no scenario file; a runner gives it a plan, [`Settings`] and a seed.
//!
//! | to understand | read |
//! |---|---|
//! | the event loop | `world.rs`, `event.rs` |
//! | what a handler can call | `syscall.rs`, `disk_calls.rs` |
//! | what only hosted programs use | `machine.rs`, `lifecycle.rs`, `tmpfs.rs` |
//! | which faults exist | `fault/catalogue.rs` |
//! | when a fault occurs, and what it does | `inject/mod.rs`, `inject/pace.rs` |
//! | where the faults of an application fall | `points/mod.rs` |
//! | for how long they last, and when none may begin | `inject/effects.rs`, `inject/long.rs` |
//! | what a power loss leaves | `disk/mod.rs` |
//! | what reports learn about a run | `note.rs`, `narrator.rs` |
//! | why a seed repeats its run | `draw.rs` |

mod bookmarks;
pub mod clock;
mod containers;
mod details;
pub mod disk;
mod disk_calls;
mod disk_fault;
pub mod draw;
pub mod effect;
mod event;
mod facts;
pub mod fault;
mod fault_state;
mod heal;
mod impacts;
mod inject;
mod leap;
mod lifecycle;
mod limits;
mod lowered;
mod machine;
mod manual;
mod misuse;
mod monitor;
mod narrator;
mod net;
pub mod note;
pub mod operator;
mod origin;
mod orphans;
mod outages;
mod oversize;
mod peek;
mod points;
mod process;
pub mod queue;
mod receiving;
mod sending;
mod server_starts;
mod servers;
pub mod settings;
mod shared_disks;
mod span;
mod start_costs;
mod start_order;
mod steps;
mod syscall;
mod tmpfs;
mod topology;
pub mod trace;
mod traffic;
mod usage;
mod view;
mod work;
pub mod world;

/// Whether this crate is optimised. If not, runs take many times longer.
pub const OPTIMISED: bool = !matches!(env!("KERNEL_OPT_LEVEL").as_bytes(), b"0");

pub use details::{Detail, Details};
pub use disk::audit::{DiskExperiment, UsedWeaknesses, Uses};
pub use disk::call::{CallWords, DiskCall, Operation, Target, Transfer};
pub use disk::discarded::{Discarded, Exposure};
pub use disk::profile::Profile;
pub use disk::stored::{decode_templates, encode_templates};
pub use disk::weakness::{Weakness, Weaknesses};
pub use effect::{Cut, Effect, EffectKind, NextEffect};
pub use fault::{Family, Fault, FaultCount, FaultKind, FaultSpec, FaultVariant, Scope, SlotKind};
pub use fault_state::Decision;
pub use inject::Interruption;
pub use leap::PendingTimer;
pub use limits::HostLimits;
pub use note::{Note, describe_notice};
pub use origin::{Finder, Origin};
pub use outages::LONG;
pub use peek::{Clocks, Transit, Unsynced};
pub use points::{PointCoverage, SEEDS_A_ROUND, SHARES, ids_in};
pub use servers::DiskTemplates;
pub use settings::{DiskSettings, NetworkSettings, Settings, Span};
pub use steps::Step;
pub use trace::{Happening, TraceLine, What};
pub use traffic::Traffic;
pub use work::is_success;
pub use world::{Progress, World};
