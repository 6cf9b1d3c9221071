//! The client library against real edges and a real primary.

use client::rig::{Rig, in_system};
use contract::Duration;
use std::assert_matches;
use std::collections::BTreeSet;
use stormproof_systems::edge::real::{Client, CordonControl, Cordoned, Error, Place, Status};

/// Two edges whose uplink stays up, and the primary.
fn system() -> Rig {
    Rig::start(&edge::roles(), &[("edge", 2), ("primary", 1)], &[("down", 0)])
}

fn delivered(status: &Status) -> Option<u64> {
    let primary = status.nodes.iter().find(|holder| holder.node.name == "primary-0")?;
    Some(primary.held.as_ref().ok()?.first()?.1)
}

async fn until_delivered(client: &Client, ids: &[u64]) -> Status {
    loop {
        let status = client.status(ids).await;
        if status.records.iter().all(|record| matches!(record, Some((_, Place::Delivered)))) {
            return status;
        }
        assert!(status.records.iter().all(Option::is_some), "an accepted record is always somewhere: {status:?}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[test]
fn accepted_records_are_always_somewhere_and_delivered_once() {
    in_system(async {
        let mut rig = system();
        let client = Client::new(&rig.cluster()).unwrap();
        let mut asked = tokio::task::JoinSet::new();
        for number in 0..500 {
            let client = client.clone();
            asked.spawn(async move { client.put(format!("record {number}")).await.unwrap() });
        }
        let ids = asked.join_all().await;
        assert_eq!(ids.iter().collect::<BTreeSet<_>>().len(), 500);
        assert_eq!(delivered(&until_delivered(&client, &ids).await), Some(500));

        // The same record at one edge, then at the other.
        client.put_as(7, "twice").await.unwrap();
        until_delivered(&client, &[7]).await;
        for edge in 0..2 {
            rig.stop_node(edge).await;
            client.put_as(7, "twice").await.unwrap();
            rig.start_node(edge);
        }
        let last = client.put("the last one").await.unwrap();
        assert_eq!(delivered(&until_delivered(&client, &[7, last]).await), Some(502), "delivered once");
        assert_eq!(client.status(&[8]).await.records, [None]);
    });
}

#[test]
fn while_the_primary_is_away_records_wait_at_the_edge() {
    in_system(async {
        let mut rig = system();
        let client = Client::new(&rig.cluster()).unwrap();
        rig.stop_node(2).await;
        let id = client.put("patient").await.unwrap();
        let status = client.status(&[id]).await;
        assert_matches!(&status.records[0], Some((node, place)) if node.starts_with("edge-") && *place < Place::Delivered);
        assert_eq!(delivered(&status), None, "the primary is reported as not answering");
        rig.start_node(2);
        until_delivered(&client, &[id]).await;
    });
}

#[test]
fn errors_say_whether_to_split_or_to_repeat() {
    in_system(async {
        let mut rig = system();
        let client = Client::new(&rig.cluster()).unwrap();
        assert_eq!(client.put(vec![0; 5_000]).await, Err(Error::TooLong { bytes: 5_000 }));
        assert_eq!(client.put(vec![0; 2 << 20]).await, Err(Error::TooLong { bytes: 2 << 20 }));
        rig.stop_node(0).await;
        rig.stop_node(1).await;
        let client = client.with_deadline(Duration::from_millis(300));
        let error = client.put("nobody there").await.unwrap_err();
        assert_matches!(error, Error::Unconfirmed { .. }, "{error}");
        assert!(error.to_string().contains("edge-1"), "{error}");
    });
}

#[test]
fn a_retry_that_meets_a_lower_limit_does_not_report_a_delivered_record_as_refused() {
    in_system(async {
        let mut rig = system();
        let client = Client::new(&rig.cluster()).unwrap();
        let id = client.put("accepted").await.unwrap();
        until_delivered(&client, &[id]).await;
        rig.stop_node(0).await;
        rig.stop_node(1).await;
        let restart = async {
            tokio::time::sleep(Duration::from_millis(300)).await;
            for edge in 0..2 {
                rig.start_node(edge);
            }
        };
        // A longer payload stands in for a lower limit.
        let (known, new, ()) = tokio::join!(client.put_as(id, [0; 5_000]), client.put([0; 5_000]), restart);
        assert_eq!((known, new), (Ok(()), Err(Error::TooLong { bytes: 5_000 })));
    });
}

#[test]
fn a_cordoned_edge_confirms_only_delivered_records_even_after_a_restart() {
    in_system(async {
        let mut rig = Rig::start(&edge::roles(), &[("edge", 1), ("primary", 1)], &[("down", 0)]);
        let client = Client::new(&rig.cluster()).unwrap();
        assert_matches!(client.cordon("edge-0").await, Ok(Cordoned::Empty(_)));
        rig.stop_node(0).await;
        rig.start_node(0);
        let id = client.put("passed on").await.unwrap();
        assert_matches!(client.status(&[id]).await.records[0], Some((_, Place::Delivered)));
        rig.stop_node(1).await;
        let put = client.with_deadline(Duration::from_millis(300)).put("not stored").await;
        assert_matches!(put, Err(Error::Unconfirmed { .. }));
    });
}

#[test]
fn a_limit_ends_only_a_cordon_that_nobody_relies_on() {
    in_system(async {
        let mut rig = Rig::start(&edge::roles(), &[("edge", 1), ("primary", 1)], &[("down", 0)]);
        rig.stop_node(1).await;
        let client = Client::new(&rig.cluster()).unwrap();
        let limit = |millis| client.control_cordon("edge-0", CordonControl::Limit(Duration::from_millis(millis)));
        assert_matches!(client.cordon("edge-0").await, Ok(Cordoned::Empty(_)));
        assert!(limit(0).await.unwrap().is_some());
        let hasty = client.clone().with_deadline(Duration::from_millis(200));
        let mut attempts = 0..50;
        while !hasty.put("refused").await.unwrap_err().to_string().contains("edge-0 is cordoned") {
            assert!(attempts.next().is_some(), "the client learns the reason");
        }
        assert_eq!(client.control_cordon("edge-0", CordonControl::Lift).await, Ok(None));
        client.put("stored").await.unwrap();
        assert_matches!(client.cordon("edge-0").await, Ok(Cordoned::Holds(_)));
        limit(1).await.unwrap();
        client.put("stored after the limit").await.unwrap();
    });
}
