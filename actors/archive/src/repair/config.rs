//! The settings of repairs.

use crate::planted::Planted;
use atproto::message::{Repos, Resolve, Subscribe};
use atproto::repair::REPOSITORY_BYTES;
use component::To;
use component::config::{Given, Place, Source};
use contract::knobs::Knob;
use contract::plan::PlanError;

component::config! {
    pub struct Config {
        servers: Optional<Vec<To<Subscribe>>> = at("pds", "server"),
        directory: Optional<To<Resolve>> = at("directory", "directory"),
        relay: Optional<To<Repos>> = at("relay", "relay"),
        repairs: usize = count(4, 1..=64, "repositories that are fetched at a time; the backfill fetches as many again"),
        backfill: Steady = flag(true, "fetch the records that accounts wrote before the archive first saw them"),
        repository_bytes: usize = bytes(REPOSITORY_BYTES, 1 << 20..=8 << 30, "largest repository that is fetched"),
        planted: Planted = planted(),
    }
}

/// A switch that seeds leave alone, because it changes what the archive promises.
#[derive(Clone, Debug)]
pub struct Steady(pub bool);

impl Given for Steady {
    fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        bool::given(field, source, place).map(Steady)
    }

    fn knobs(field: &'static str, source: Source) -> Vec<Knob> {
        Vec::from_iter(source.knob(field).map(|knob| Knob { steady: true, ..knob }))
    }
}

/// A peer that the cluster may lack.
#[derive(Clone, Debug)]
pub struct Optional<T>(pub Option<T>);

impl<T: Given> Given for Optional<T> {
    fn given(field: &'static str, source: Source, place: &Place<'_>) -> Result<Self, PlanError> {
        let exists = matches!(source, Source::At(role, _) if place.site.directory.count(role) > 0);
        Ok(Optional(exists.then(|| T::given(field, source, place).ok()).flatten()))
    }
}
