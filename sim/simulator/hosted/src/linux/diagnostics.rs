//! The state behind traces and messages. None of it can change a run.

#[derive(Default)]
pub struct Diagnostics {
    /// Whether `--strace` names this node.
    pub(super) is_traced: bool,
    /// The names of the C functions that are refused, by stub.
    refused: &'static [String],
}

impl Diagnostics {
    pub fn name_stubs(&mut self, names: &'static [String]) {
        self.refused = names;
    }

    pub(super) fn stub_name(&self, stub: usize) -> Option<&'static str> {
        self.refused.get(stub).map(String::as_str)
    }
}
