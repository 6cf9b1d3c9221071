//! The items of the shipped systems that the manual names only in its text and tables.

use std::time::Duration;

type Outcome = Result<(), Box<dyn std::error::Error>>;

mod routing {
    use super::{Duration, Outcome};
    use std::sync::Arc;
    use stormproof::actor::Ctx;
    use stormproof_systems::consensus::member::{admin::Answer, change::Request};
    use stormproof_systems::consensus::rcs::client::{self, Asker};
    use stormproof_systems::consensus::rcs::{lease::Lease, limits::NO_SPACE, message};
    use stormproof_systems::consensus::real::{Client, Cluster, Error, Row, Watch};
    use stormproof_systems::consensus::resource;

    fn program(cluster: &Cluster, watch: Watch, row: Row, error: Error) -> Outcome {
        let _ = (Client::unguarded(cluster)?, watch.from(), row.created);
        let _ = matches!(error, Error::Unavailable { .. } | Error::Unknown { .. } | Error::Invalid { .. });
        let _ = matches!(error, Error::Compacted { .. } | Error::LeaseEnded { .. });
        Ok(())
    }

    fn actor<S: Asker>(config: Arc<client::Config>, read: message::Read, watch: message::Watch, ctx: &mut Ctx<'_, S>) {
        client::Client::new(Arc::clone(&config), ctx).read(read, ctx);
        client::Client::with_backoff(config, ctx).watch(watch, ctx);
    }

    fn change_members(request: Request, answer: Answer) {
        let _ = (matches!(request, Request::Prepare | Request::Apply { .. }), answer.refusal());
    }
}

mod log {
    use super::{Duration, Outcome};
    use stormproof_systems::rls::client::Event;
    use stormproof_systems::rls::real::{Cluster, Error, Log, Owner, Tail, blocking};

    fn program(cluster: &Cluster, log: Log, error: Error, event: Event) -> Outcome {
        let tail: Tail = log.tail(1).since(1);
        let _ = (tail.epoch(), matches!(event, Event::Replaced { .. }));
        let _ = matches!(error, Error::Unavailable { .. } | Error::Unknown { .. });
        let _ = matches!(error, Error::Replaced { .. } | Error::TooLong { .. });
        blocking::Log::new(cluster, 0, Duration::from_secs(10))?.open()?.append("deposit 100")?;
        Ok(())
    }
}

mod edge {
    use super::{Duration, Outcome};
    use stormproof_systems::edge::real::{Client, Cluster, blocking};

    async fn program(cluster: &Cluster, edge: Client) -> Outcome {
        edge.put_as(7, "temperature 21.5").await?;
        blocking::Client::new(cluster, Duration::from_secs(10))?.put("temperature 21.5")?;
        Ok(())
    }
}

mod graph {
    use super::Outcome;
    use stormproof_systems::territory::entry::Entry;
    use stormproof_systems::territory::hubs::message::{Record, What::Stands};
    use stormproof_systems::territory::real::{Error, Graph, edge_list};

    async fn program(graph: Graph, error: Error) -> Outcome {
        graph.import_named(graph.all_named(&[]).await?, |_| {}).await?;
        let _ = (graph.hub(7).await?, graph.grow_named("a", "b", 3).await?, graph.find("a").await?);
        let _ = (graph.names_of(&[7], &[]).await?, graph.names(&[]).await?);
        let _ = matches!(error, Error::Unavailable { .. } | Error::Unknown { .. });
        Ok(())
    }
}

mod workspace {
    use super::Outcome;
    use stormproof_systems::workspace::real::{Cursor, Error, Workspace};

    fn program(workspace: Workspace, cursor: Cursor) -> Outcome {
        let _ = matches!(workspace.read(cursor, 4096), Err(Error::LedgerReplaced(..)));
        workspace.load("totals")?;
        Ok(())
    }
}

mod archive {
    use stormproof_systems::archive::{message::Read, paging::Pager};
}
