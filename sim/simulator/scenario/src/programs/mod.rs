//! What a run shares with its hosted programs and executables: their files, logs, system calls and processor time.

pub(crate) mod child_time;
pub(crate) mod contacts;
pub(crate) mod developer_files;
mod editable;
pub(crate) mod error_exits;
pub(crate) mod excerpts;
pub mod host_files;
pub(crate) mod host_inputs;
pub(crate) mod installation;
pub(crate) mod monitor;
pub(crate) mod node_logs;
pub(crate) mod prepared;
pub(crate) mod root;
pub(crate) mod surroundings;
pub(crate) mod system_calls;
pub mod template;
