//! The planted defects.

pub(crate) use edge_protocol::planted::{Defect, Planted};
