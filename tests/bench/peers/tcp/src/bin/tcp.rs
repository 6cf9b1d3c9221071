//! Runs the contestants in turn, and prints the medians.

use anyhow::{Result, ensure};
use peer_tcp::Work;
use std::process::Command;

const CONTESTANTS: [&str; 4] = ["hosted", "turmoil", "madsim", "moonpool"];
const REPEATS: usize = 5;
const ROWS: [(&str, Work); 4] = [
    ("message, 2 nodes", Work { nodes: 2, connections: 1, rounds: 10_000 }),
    ("message, 32 nodes", Work { nodes: 32, connections: 1, rounds: 1_000 }),
    ("message, 32 connections between 2 nodes", Work { nodes: 2, connections: 32, rounds: 1_000 }),
    ("idle second of a node that wakes once", Work { nodes: 2, connections: 0, rounds: 500 }),
];

fn measure(contestant: &str, work: Work) -> Result<f64> {
    let program = std::env::current_exe()?.with_file_name(format!("tcp-{contestant}"));
    let arguments = [work.nodes as u64, work.connections, work.rounds].map(|number| number.to_string());
    let output = Command::new(program).args(arguments).output()?;
    ensure!(output.status.success(), "{contestant} failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?.trim().parse()?)
}

fn main() -> Result<()> {
    println!("| microseconds of processor time | {} |\n|---|--:|--:|--:|--:|", CONTESTANTS.join(" | "));
    for (title, work) in ROWS {
        let mut all = CONTESTANTS.map(|_| Vec::new());
        for _ in 0..REPEATS {
            for (contestant, times) in CONTESTANTS.iter().zip(&mut all) {
                times.push(measure(contestant, work)?);
            }
        }
        let medians = all.map(|mut times| {
            times.sort_by(f64::total_cmp);
            format!("{:.2}", times[REPEATS / 2])
        });
        println!("| {title} | {} |", medians.join(" | "));
    }
    Ok(())
}
