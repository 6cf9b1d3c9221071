//! A program with an allocator of its own, whose state is in statics, thread-local variables and mapped memory.

#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[test]
fn processes_with_mimalloc_crash_and_restart() {
    async fn churn(rounds: usize) -> hosted::Result {
        for round in 0..rounds {
            let made = tokio::task::spawn_blocking(move || vec![round.to_string(); 100]).await?;
            tokio::time::sleep(std::time::Duration::from_secs(1)).await;
            assert!(made.iter().all(|text| *text == round.to_string()));
        }
        Ok(())
    }
    let sim = facade::hosted::Sim::new().server("server", || churn(usize::MAX)).client("client", || churn(10));
    sim.faults([kernel::FaultKind::ProcessCrash]).seeds(0..20).run();
}
