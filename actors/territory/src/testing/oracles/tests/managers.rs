//! Histories of managers.

use crate::testing::oracles::managers::Managers;
use component::oracle;
use component::trial::check;

#[test]
fn a_former_manager_writes_nothing() {
    check(
        oracle::<Managers>(),
        "
        manager0 territory.managed token=5 revision=6
        manager1 territory.managed token=9 revision=10
        manager0 territory.managed token=5 revision=8
        manager0 territory.managed token=5 revision=11      <- T1",
    );
}

#[test]
fn migrations_go_forward() {
    let moves = |story: &str| check(oracle::<Managers>(), story);
    moves(
        "
        manager0 territory.moving subgraph=7 epoch=1 state=Pending revision=5
        manager0 territory.moving subgraph=7 epoch=1 state=Failed revision=6
        manager0 territory.moving subgraph=7 epoch=2 state=RouteFlipped revision=9
        # Heard late.
        manager1 territory.moving subgraph=7 epoch=2 state=Pending revision=7
        manager0 territory.moving subgraph=7 epoch=2 state=Failed revision=10      <- T4",
    );
}
