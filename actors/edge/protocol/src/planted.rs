//! The planted defects of edge custody and, from P71 on, of the outbound gateway.

component::defects! {
    P01 = "commit unlinks staging while failed records live in memory only",
    P02 = "drain yields records from memory without writing them to staging",
    P03 = "commit does not take the gate that drain holds",
    P04 = "drain renames the active log over an unfinished staging file",
    P63 = "a rename that reported an error is taken for not made",
    P64 = "a ledger that starts syncs what it finds instead of writing it anew",
    P66 = "a recovery worker that is gone keeps the gate for ever",
    P71 = "a payload leaves before its evidence is written",
    P72 = "a request that is repeated is sent again",
    P73 = "the evidence is made from the payload before its reduction",
    P74 = "a boundary spends what was left of the budget when it last asked",
    P75 = "what was on its way when the boundary crashed is taken for never sent",
}
