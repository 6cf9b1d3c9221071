//! What the oracles for queues must reject and accept.

#[test]
fn only_a_duplicate_a_phantom_and_a_loss_are_rejected() {
    let start = "a delivery.sent message=1
        a delivery.sent message=2
        a delivery.acked message=1
        b delivery.received consumer=b message=1
        b delivery.draining consumer=b
        a delivery.acked message=2";
    for end in [
        "b delivery.drained consumer=b\nc delivery.received consumer=c message=1",
        "b delivery.received consumer=b message=1 <- E1",
        "b delivery.received consumer=b message=3 <- E2",
        "b delivery.draining consumer=b\nb delivery.drained consumer=b <- E3",
    ] {
        component::trial::check(component::judge::<oracles::delivery::Delivery>(), &format!("{start}\n{end}"));
    }
}
