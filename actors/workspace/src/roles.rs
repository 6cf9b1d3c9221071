//! The systems and clients that scenario files can use.

use crate::program::Program;
use crate::testing::author::Author;
use crate::testing::workload::Editor;

component::roles! {
    system "workspace": "a machine whose programs share one workspace: its locks, its files and its ledger" {
        "program"[programs = count(3, 1..=8, "programs that share the workspace")] => Program,
    }
    client "editor": "clients that have programs save files, append events and hold locks, and read everything in the end" {
        "client" => Editor,
    }
    client "workspace_author": "a client that saves the editors' files once, at the start" {
        "client" => Author,
    }
}
