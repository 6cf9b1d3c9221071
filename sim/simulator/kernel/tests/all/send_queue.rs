//! The cost of a long send queue.

use crate::scripted::{self, Script};
use contract::plan::Directory;
use contract::{Duration, Open, ProcessId, Time, message};
use kernel::{HostLimits, Settings, Span};
use serde::{Deserialize, Serialize, Serializer};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

const MAILBOX: usize = 100;
const QUEUED: usize = 80;

static ENCODINGS: AtomicUsize = AtomicUsize::new(0);

#[derive(Clone, Debug, Deserialize)]
struct Counted;
message!(Counted = "test.counted/1");

impl Serialize for Counted {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        ENCODINGS.fetch_add(1, Relaxed);
        serializer.serialize_unit()
    }
}

#[test]
fn a_message_in_a_long_send_queue_is_encoded_once() {
    let busy: Script = Arc::new(|ctx| {
        let file = ctx.disk().open("slow", Open::Create)?;
        Ok(ctx.disk().sync(file)?)
    });
    let sender: Script = Arc::new(|ctx| {
        // This call lasts until the receiver has started.
        ctx.disk().list("")?;
        for _ in 0..MAILBOX + QUEUED {
            ctx.send(Directory::known(ProcessId(0)), Counted);
        }
        Ok(())
    });
    let mut settings = Settings::default();
    settings.disk.read = Span::millis(1_000, 1_000);
    settings.disk.sync = Span::millis(60_000, 60_000);
    let mut limits = HostLimits::default();
    limits.mailbox = MAILBOX;
    let mut world = scripted::world(vec![busy, sender], &settings);
    world.set_limits(limits);
    world.run_until(Time::ZERO + Duration::from_secs(10));
    assert_eq!(world.deliveries(), 0);
    assert_eq!(ENCODINGS.load(Relaxed), QUEUED);
}
