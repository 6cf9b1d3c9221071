//! The state that all connections of a node share.

use crate::clients::Clients;
use crate::gate::Gate;
use crate::limits::Limits;
use crate::names::Names;
use crate::problems::Problems;
use crate::stats::Stats;
use crate::tls::Trust;
use std::sync::{Arc, OnceLock};

#[derive(Debug, Default)]
pub(crate) struct Context {
    pub(crate) cluster: u64,
    pub(crate) limits: Limits,
    pub(crate) stats: Arc<Stats>,
    pub(crate) clients: Clients,
    pub(crate) trust: OnceLock<Trust>,
    pub(crate) gate: OnceLock<Arc<dyn Gate>>,
    pub(crate) names: OnceLock<Arc<Names>>,
    pub(crate) problems: Problems,
}
