//! Planted defects, one switch each, to prove that the simulator finds them.

component::defects! {
    P50 HiddenByDate = "the audit takes an event for hidden five seconds after its date, whatever the relay says",
    P51 ComparesEncodings = "the audit compares identifiers in the form in which they arrive",
    P52 TrustsFilter = "the mesh takes a commit for known because the filter says that it may be",
    P53 KnownByRecords = "the mesh knows commits by their records, which may be equal",
    P60 KeepsFirstKey = "the mesh keeps the first key of an account for good",
}
