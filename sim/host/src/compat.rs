//! Names that only released programs use.

use crate::disk_fill::SmallDisk;

impl SmallDisk {
    /// The earlier name of [`Self::heal`].
    #[deprecated(since = "0.1.1", note = "use `heal`")]
    pub fn relieve(&mut self) -> std::io::Result<()> {
        self.heal()
    }
}

#[cfg(feature = "cluster")]
impl crate::Cluster {
    /// The earlier name of [`Self::inject`].
    #[deprecated(since = "0.1.1", note = "use `inject`")]
    pub fn strike(&mut self, injection: crate::Strike) -> Result<(), crate::ClusterError> {
        self.inject(injection)
    }

    /// The earlier name of [`Self::disturb_node`].
    #[deprecated(since = "0.1.1", note = "use `disturb_node`")]
    pub fn ail(&mut self, fault: &crate::Ailment) -> Result<(), crate::ClusterError> {
        self.disturb_node(fault)
    }
}
