//! The state that all connections of a node share.

use crate::clients::Clients;
use crate::gate::Gate;
use crate::limits::Limits;
use crate::names::Names;
use crate::problems::Problems;
use crate::security::Security;
use crate::stats::Stats;
use std::sync::{Arc, OnceLock};

#[derive(Debug, Default)]
pub(crate) struct Context {
    pub(crate) cluster: u64,
    pub(crate) limits: Limits,
    pub(crate) stats: Arc<Stats>,
    pub(crate) clients: Clients,
    pub(crate) security: OnceLock<Security>,
    pub(crate) gate: OnceLock<Arc<dyn Gate>>,
    pub(crate) names: OnceLock<Arc<Names>>,
    pub(crate) problems: Problems,
}

impl Context {
    pub(crate) fn security(&self) -> &Security {
        self.security.get_or_init(Security::default)
    }
}
