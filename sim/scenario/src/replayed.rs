//! Finds the scenario that repeats the run of a token.

use crate::file::Model;
use crate::registry::Registry;
use crate::replay_token::ReplayToken;
use crate::run::Keep;
use crate::token::Token;

impl ReplayToken {
    /// The scenario of this token's run: that of its `file`, with the token's behaviour, strategy and forks.
    pub fn scenario(&self, file: &Model, registry: &Registry) -> Result<Model, String> {
        let Token { seed, strategy, ref aim, ref forks, fingerprint, .. } = self.run;
        let plan = |scenario: &Model| {
            scenario.explored_again(registry, seed, strategy, aim.as_deref(), forks).map_err(|why| why.to_string())
        };
        let mut stored = file.clone();
        stored.assume_behaviour(self.behaviour);
        // The released `Token` has no field for a behaviour, so programs still write `SP1` for today's runs. Only the
        // fingerprint tells those from a release's. The token of a run that never ended has none.
        let is_ambiguous = self.behaviour.is_none() && stored.behaviour() != file.behaviour() && fingerprint != 0;
        if is_ambiguous
            && let Ok(latest) = plan(file)
            && let Ok(finished) = latest.run(registry, seed, Keep::LITTLE)
            && let Token { fingerprint: found, signature, .. } = finished.verdict.token().run
            && (found, signature) == (fingerprint, self.run.signature)
        {
            return Ok(latest);
        }
        plan(&stored)
    }
}
