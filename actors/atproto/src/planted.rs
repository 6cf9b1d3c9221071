//! Planted defects, one switch each, to prove that the simulator finds them.

component::defects! {
    P50 HiddenByDate = "the audit takes an event for hidden five seconds after its date, whatever the relay says",
    P51 ComparesEncodings = "the audit compares identifiers in the form in which they arrive",
    P52 TrustsFilter = "the mesh takes a commit for known because the filter says that it may be",
    P53 KnownByRecords = "the mesh knows commits by their records, which may be equal",
    P60 KeepsFirstKey = "the mesh keeps the first key of an account for good",
    P207 FirstContactIsGap = "the relay takes the events from before its first contact with a server for lost",
    P208 LateBase = "the audit takes a server's base only when one of its events is already missing",
    P209 ForgetsAtRestart = "the audit forgets its cursors and findings when it restarts",
    P200 StatusByCache = "a change of status counts if the cached identity names its server",
    P201 PageMeansNoAccount = "an error page from the directory counts as proof that there is no such account",
    P202 ResumesUnchecked = "a stream is resumed without a look at the event at the cursor",
    P203 KeepsCarriedRecords = "the relay keeps records that a commit carries but does not write",
    P204 IgnoresGaps = "the relay does not ask a server what was lost in a gap of its stream",
}
