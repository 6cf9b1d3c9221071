//! The planted defects of billing and restoring. Those of the boundary are in `edge_protocol::planted`.

component::defects! {
    P210 IgnoresTotal = "usage is charged without a look at the reply's own total",
    P211 KeepsReservation = "a stream that ends early keeps its whole reservation",
    P212 TrustsMediaType = "text keeps its placeholders unless its media type says that it is text",
}
