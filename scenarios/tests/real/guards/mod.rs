//! What protects data from an operator's commands.

mod archives;
mod edges;
mod locks;
mod settings;
mod space;
mod writes;

impl crate::running::Running {
    /// Waits until `cluster status` gives this answer for a node.
    #[track_caller]
    fn await_readiness(&self, node: &str, is_ready: bool) {
        let agrees = (0..600).any(|_| {
            std::thread::sleep(std::time::Duration::from_millis(50));
            self.command(&["cluster", "status", node]).output().unwrap().status.success() == is_ready
        });
        assert!(agrees, "the readiness of {node} should be {is_ready}");
    }
}
