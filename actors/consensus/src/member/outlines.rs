//! Carries the [outlines](Outline) of restored logs between members.

use super::Member;
use super::serving::Serving;
use crate::raft::{MemberId, Outline};
use component::Ctx;
use contract::plan::Directory;
use contract::{ProcessId, message};
use serde::{Deserialize, Serialize};

/// Tells another member which entries a restored log has.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Restored {
    cluster: u64,
    from: MemberId,
    outline: Outline,
}
message!(Restored = "consensus.restored/1");

impl Serving {
    pub(super) fn send_outline(&self, to: ProcessId, ctx: &mut Ctx<'_, Member>) {
        if let Some(outline) = self.raft.outline() {
            ctx.send(Directory::known(to), Restored { cluster: self.founding.cluster, from: self.raft.me(), outline });
        }
    }

    pub(super) fn on_restored(&mut self, Restored { cluster, from, outline }: Restored) {
        if cluster == self.founding.cluster {
            self.raft.note_outline(from, outline);
        }
    }
}
