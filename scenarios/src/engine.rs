//! Outside services that can replace a role's own processes: `--engine ROLE=URL` in real runs, `[engines]` in cluster files.
//!
//! | role | URL | what its processes become |
//! |---|---|---|
//! | `rcs` | `etcd://HOST:PORT[,HOST:PORT...][/NAME]` | `member`: a gateway to etcd; `log`: idle |
//! | `rls` | `s2://HOST:PORT/BASIN` | `log`: a gateway to [S2](https://s2.dev), with a stream for each log |
//! | `candidate` | `s2://HOST:PORT/BASIN` | `log-0`: the same, for shadows |
//! | `stream` | `kafka://HOST:PORT[,HOST:PORT...]/NAME` | `broker`: a gateway to Kafka, with a topic for each territory |
//! | `pds` | `sockets://public`, `sockets://everywhere` | `server`: connections to the servers that accounts name |
//! | `directory` | `https://HOST`, `http://HOST:PORT` | `directory`: a gateway to the directory of accounts |
//! | `relay` | `https://HOST`, `http://HOST:PORT` | `relay`: a gateway to a relay that somebody else runs, for the audit |
//! | `dss_store` | `file:///PATH`, `s3://BUCKET[/PREFIX]` | `store`: a gateway to a local folder or an S3 |
//!
//! The scenario, its clients and its oracles stay the same. NAME is a key prefix that separates several users of one
//! etcd. It defaults to `stormproof`. The folder, PREFIX or BASIN must be empty, or belong to this scenario alone.

use host::ProcessHandle;
use host::engine::{Engines, Replaced, StandIn};
use stormproof_systems::atproto::real::engine as atmosphere;
use stormproof_systems::consensus::real::engine as etcd;
#[cfg(feature = "kafka")]
use stormproof_systems::territory::real::kafka;
use stormproof_systems::{consensus, dss, rls};

/// The role of the log that shadows try.
const CANDIDATE: &str = "candidate";
/// So many logs are enough for four shadows. More need a lower `crowd`.
#[cfg(feature = "s2")]
const CANDIDATE_LOGS: u32 = 64;
/// The role that Kafka replaces.
const STREAM: &str = "stream";

/// The services that this build can use.
pub struct External;

impl Engines for External {
    fn check(&self, role: &str, url: &str) -> Result<(), String> {
        match role {
            atmosphere::SERVERS => atmosphere::servers(url, &ProcessHandle::default()).map(drop),
            atmosphere::DIRECTORY | atmosphere::RELAY => atmosphere::verify(url),
            #[cfg(feature = "etcd")]
            consensus::real::ROLE => etcd::reach(&etcd::Servers::read(url)?),
            #[cfg(feature = "kafka")]
            STREAM => kafka::Engine::read(url)?.reach(),
            #[cfg(feature = "objects")]
            dss::real::ROLE => dss::real::bucket::Bucket::open(url)?.check(),
            #[cfg(feature = "s2")]
            rls::real::ROLE | CANDIDATE => {
                rls::real::streams::reach(url).map_err(|error| format!("{error} (is it running?)"))
            }
            _ => Err(unavailable(role, url)),
        }
    }

    fn stand_in(&self, url: &str, replaced: &Replaced<'_>) -> Result<StandIn, String> {
        let handle = ProcessHandle::default();
        let blueprint = match replaced.role {
            atmosphere::SERVERS => atmosphere::servers(url, &handle)?,
            atmosphere::DIRECTORY => atmosphere::directory(url, &handle)?,
            atmosphere::RELAY => atmosphere::relay(url, &handle)?,
            #[cfg(feature = "etcd")]
            consensus::real::ROLE => {
                etcd::blueprint(&etcd::Servers::read(url)?, replaced.name, replaced.node, &handle)?
            }
            #[cfg(feature = "kafka")]
            STREAM => kafka::Engine::read(url)?.blueprint(&handle),
            #[cfg(feature = "objects")]
            dss::real::ROLE => dss::real::gateway::blueprint(dss::real::bucket::Bucket::open(url)?, &handle),
            #[cfg(feature = "s2")]
            rls::real::ROLE | CANDIDATE => {
                rls::real::streams::address(url)?;
                let logs = if replaced.role == CANDIDATE { CANDIDATE_LOGS } else { replaced.processes as u32 };
                rls::real::gateway::blueprint(rls::real::gateway::Config {
                    url: url.to_owned(),
                    logs,
                    door: handle.clone(),
                })
            }
            role => return Err(unavailable(role, url)),
        };
        Ok(StandIn { blueprint, door: handle })
    }

    fn stores_data(&self, role: &str) -> bool {
        !matches!(role, atmosphere::SERVERS | atmosphere::DIRECTORY | atmosphere::RELAY)
    }

    fn simulated_service(&self, role: &str) -> Option<&'static str> {
        match role {
            atmosphere::SERVERS => Some("sockets://public"),
            atmosphere::DIRECTORY => Some("https://plc.directory"),
            _ => None,
        }
    }
}

/// Why this build cannot replace `role`.
fn unavailable(role: &str, url: &str) -> String {
    let build =
        |service, feature| format!("this build has no gateway to {service}: build it with `--features {feature}`");
    match role {
        consensus::real::ROLE => match etcd::Servers::read(url) {
            Ok(_) => build("etcd", "etcd") + " (needs protoc; `make interop NAME=engines` installs it)",
            Err(wrong) => wrong,
        },
        STREAM => build("Kafka", "kafka"),
        dss::real::ROLE => build("other object stores", "objects"),
        rls::real::ROLE | CANDIDATE => build("S2", "s2"),
        _ => format!(
            "the role `{role}` has no engine; engines exist only for rcs, rls, candidate, stream, pds, directory, relay and dss_store"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_engine_is_refused_with_its_remedy() {
        assert!(External.check("rcs", "nats://a:1").unwrap_err().contains("write etcd://HOST:PORT"));
        assert!(External.check("edge", "etcd://a:1").unwrap_err().contains("only for rcs"));
    }
}
