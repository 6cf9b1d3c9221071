//! A counter in a file must survive crashes.

use std::{fs, thread, time::Duration};
use stormproof::hosted::{Result, Sim};
use stormproof::testing::FaultKind;

fn count_visits() -> Result {
    loop {
        let text = fs::read_to_string("visits").unwrap_or("0".into());
        let visits: u64 = text.parse().expect("the file holds a number");
        fs::write("visits", (visits + 1).to_string())?;
        thread::sleep(Duration::from_millis(100));
    }
}

#[test]
fn the_count_survives_crashes() {
    Sim::new()
        .servers("counter", 1, count_visits)
        .clients("bystander", 1, || thread::sleep(Duration::from_secs(2)))
        .faults([FaultKind::ProcessCrash])
        .seeds(0..20)
        .run();
}
