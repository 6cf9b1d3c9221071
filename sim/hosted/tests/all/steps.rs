//! A program's steps shrink one by one and outlive a crash, and its story is told in its own terms.

use hosted::{Sim, choose, steps};
use runner::explain::{Report, Story};
use runner::run::Keep;
use runner::shrink::{self, Options};
use runner::{Registry, Scenario, draw, run};
use std::io::Write;
use std::time::Duration;

fn parse(sim: &Sim, head: &str) -> (Registry, Scenario) {
    let registry = sim.registry();
    let text = format!("{head}\n{}", sim.scenario());
    let scenario = Scenario::parse("test.toml", &text, &registry).unwrap_or_else(|error| panic!("{error}"));
    (registry, scenario)
}

fn story(scenario: &Scenario, registry: &Registry) -> String {
    let drawn = draw::draw(scenario, scenario.seed.unwrap_or(0), Keep::ALL.trace, true).unwrap();
    let report = Report::without_passing(scenario, registry, &drawn);
    Story::new(&report, scenario, registry, &drawn).lines(&report).join("\n")
}

/// Fails if a 9 comes at any time after a 4.
async fn four_and_nine() -> hosted::Result {
    let mut has_four = false;
    let mut steps = steps(200);
    while let Some(step) = steps.next_async().await {
        let number = choose(0..20);
        step.describe(format_args!("take {number}"));
        has_four |= number == 4;
        assert!(!has_four || number != 9, "a nine after a four");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    Ok(())
}

#[test]
fn only_the_steps_that_the_failure_needs_remain() {
    let (registry, scenario) = parse(&Sim::new().servers("idle", 1, || ()).client("taker", four_and_nine), "");
    let options = Options { effort: 0, ..Options::new(None, 1) };
    let shrunk = shrink::shrink(&scenario, &registry, 0, &options, &mut |_| {}).unwrap();
    let comments: Vec<&str> = shrunk.text.lines().filter_map(|line| line.strip_prefix("    # ")).collect();
    assert_eq!(comments, ["take 4", "take 9"], "{}", shrunk.text);
    let story = story(&shrunk.scenario, &registry);
    assert!(story.contains("> step 0: take 4") && story.contains("> step 1: take 9"), "{story}");
}

/// Appends the number of each step to a file, which it never syncs, and checks that file in its last step.
fn append_numbers() -> hosted::Result {
    let mut file = std::fs::OpenOptions::new().create(true).append(true).open("/numbers")?;
    for step in steps(0) {
        file.write_all(&[b'0' + choose(0..10)])?;
        writeln!(std::io::stdout(), "appended in step {}", step.id)?;
        if step.id == 2 {
            assert_eq!(std::fs::read_to_string("/numbers")?, "567");
        }
    }
    Ok(())
}

#[test]
fn the_list_goes_on_after_a_crash_and_a_loss_shows_the_write() {
    let step = |nth: u8| format!("{{ node = \"writer-0\", at = \"{}00ms\", draws = [{}] }},", nth + 1, nth + 5);
    let listed = format!("seed = 0\nsteps = [{}{}{}]", step(0), step(1), step(2));
    let with = |kind: &str, key: u32| {
        let sim = Sim::new().servers("writer", 1, append_numbers).client("waiter", || async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            Ok(())
        });
        let fault =
            format!("[[fault]]\nkind = {kind:?}\nscope = \"all\"\nat = \"150ms\"\nlasts = \"10ms\"\nkey = {key}");
        parse(&sim.with(&format!("swarm.safety = false\n{fault}")), &listed)
    };
    let fails = |(registry, scenario): &(Registry, Scenario)| {
        run::run(scenario, registry, 0, Keep::LITTLE).unwrap().verdict.failed()
    };
    assert!(!fails(&with("process_crash", 0)));
    let (registry, scenario) = (0..16).map(|key| with("power_loss", key)).find(fails).expect("the write is lost");
    let story = story(&scenario, &registry);
    for part in
        ["> prints \"appended in step 0\"", "! not synced: append numbers 1 bytes", "> read 2 bytes at 0", "steps.rs:"]
    {
        assert!(story.contains(part), "no `{part}` in\n{story}");
    }
}

#[test]
fn a_stall_shows_where_each_thread_waits() {
    fn wait() {
        std::thread::sleep(Duration::from_secs(100_000)); // waits here
        std::hint::black_box(());
    }
    let sim = Sim::new().servers("idle", 1, || ()).nodes(1, hosted::client("sleeper", "sleeps", wait));
    let (registry, scenario) = parse(&sim, "");
    let line = 1 + include_str!("steps.rs").lines().position(|line| line.ends_with("// waits here")).unwrap();
    let story = story(&scenario, &registry);
    let wait = story.lines().find(|it| it.starts_with("In the end, sleeper-0: the main thread waits in "));
    assert!(wait.is_some_and(|wait| wait.contains(&format!("steps.rs:{line}"))), "{story}");
}
