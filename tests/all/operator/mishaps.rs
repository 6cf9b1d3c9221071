//! Disks that stay full, wrong volumes and mixed backups.

use super::*;

impl Run {
    fn rejections(&self) -> Vec<&str> {
        let rejections = self.facts.iter().filter(|it| it.mark.kind == "operator.not_admitted");
        rejections.filter_map(|it| it.mark.text("why")).collect()
    }
}

#[test]
fn a_full_disk_gives_back_the_bytes_that_are_deleted() {
    // Each start keeps one more byte. The last start comes with the healing.
    for (keys, written) in [
        ("lasts = '3s'", [100, 99, 100, 100]),
        ("lasts = '1h'", [100, 99, 98, 100]),
        ("permanent = true", [100, 99, 98, 97]),
        ("permanent = true, free = 2", [100, 100, 100, 99]),
    ] {
        let run = Run::passing(&format!(
            "knobs.store.scratch = 100
             operator = [{{ action = 'fill_disk', scope = 'all', at = '1s', {keys} }},
                         {{ action = 'stop', scope = 'all', at = '2s', lasts = '1ms' }},
                         {{ action = 'stop', scope = 'all', at = '6s', lasts = '1ms' }},
                         {{ action = 'stop', scope = 'all', at = '9s', lasts = '1h' }}]"
        ));
        assert_eq!(run.values("written"), written, "{keys}");
    }
}

#[test]
fn a_node_that_needs_space_to_start_is_found_shrunk_and_explained() {
    let actions = "operator = [{ action = 'fill_disk', permanent = true }, { action = 'stop' }, { action = 'backup' }]";
    let (scenario, registry) = (parse(&format!("{BASE}{actions}")), registry());
    let fails = |seed: &u64| scenario.run(&registry, *seed, Keep::LITTLE).unwrap().verdict.failed();
    let options = shrink::Options { effort: 1, ..shrink::Options::new(None, 1) };
    let text = shrink::shrink(&scenario, &registry, (0..50).find(fails).unwrap(), &options, &mut |_| {}).unwrap().text;
    let shrunk = parse(&text);
    assert!(shrunk.faults.len() <= 2 && text.contains("permanent = true"), "{text}");
    let drawn = shrunk.draw(shrunk.seed.unwrap(), 0, false).unwrap();
    let story = explain::story::text(&explain::Report::new(&shrunk, &registry, &drawn, |_| {}));
    assert!(story.contains("fill_disk #1") && !story.contains("process_crash"), "{story}");
}

#[test]
fn a_full_disk_does_not_hide_that_the_operator_is_stuck() {
    let actions = "operator = [{ action = 'reconfigure', at = '1s', lasts = '1ms', set = { warm_up = '900s' } },
                               { action = 'fill_disk', at = '9s' }]";
    assert_eq!(Run::of(&format!("{BASE}{actions}")).verdict.exit(), Exit::NotConverged);
}

#[test]
fn a_wrong_volume_is_rejected_unless_the_rule_is_bypassed() {
    for (action, mismatch, starts_on_it) in [
        ("'missing_volume'", "Missing", 0),
        ("'foreign_volume'", "OtherCluster", 1),
        ("'foreign_volume', from = 'peer'", "OtherDisk", 2),
    ] {
        let run = |admission: bool| {
            Run::passing(&format!(
                "operator = [{{ action = 'rolling_restart', at = '1s', lasts = '1ms' }},
                             {{ action = 'stop', target = 'store-0', at = '2s', lasts = '1ms' }},
                             {{ action = {action}, target = 'store-0', at = '9s', admission = {admission} }}]"
            ))
        };
        let (checked, bypassed) = (run(true), run(false));
        assert_eq!((checked.rejections(), checked.values("starts")), (vec![mismatch], vec![0, 1, 2, 3]));
        assert_eq!(bypassed.values("starts"), [0, 1, 2, starts_on_it, 3]);
        let swaps = ["operator.volume_swapped", "operator.volume_returned"];
        assert_eq!([checked.order(&swaps), bypassed.order(&swaps)], ["", "volume_swapped 0, volume_returned 0"]);
    }
}

#[test]
fn a_missing_volume_needs_a_witness() {
    let run = Run::passing("operator = [{ action = 'missing_volume', scope = 'all', at = '2s' }]");
    assert_eq!((run.rejections(), run.values("starts")), (vec![], vec![0, 0, 1]));
}

#[test]
fn a_node_from_another_backup_is_rejected_unless_the_rule_is_bypassed() {
    let starts = |run: &Run| {
        let mut starts: Vec<u64> = run.facts.iter().filter_map(|it| it.mark.number("starts")).collect();
        starts.sort_unstable();
        starts
    };
    let run = Run::passing("operator = [{ action = 'mixed_restore', at = '2s' }]");
    assert_eq!((run.rejections(), starts(&run)), (vec!["OtherBackup"], vec![0, 0, 1, 1, 2, 2]));
    let run = Run::passing("operator = [{ action = 'mixed_restore', at = '2s', admission = false }]");
    assert_eq!(starts(&run), [0, 0, 1, 1, 1, 2, 2]);
}

#[test]
fn nodes_outside_a_restore_do_not_vouch_for_a_wrong_backup() {
    let action = "operator = [{ action = 'mixed_restore', target = ['store-0', 'store-1'], at = '2s' }]";
    let run = Run::of(&(BASE.replace("store = 2", "store = 5") + action));
    assert_eq!((run.verdict.exit(), run.rejections()), (Exit::Passed, vec!["OtherBackup"]));
}

#[test]
fn a_node_without_data_is_admitted_and_keeps_its_first_data() {
    let run = |rest: &str| {
        let action = "{ action = 'missing_volume', target = 'late', at = '2s', lasts = '5s' }";
        Run::of(&format!("{}operator = [{action}, {rest}]", BASE.replace("store = 2", "store = 2, late = 1")))
    };
    let once = run("");
    assert!(once.rejections().is_empty());
    assert_eq!(once.values("has_data"), [0, 0, 1]);
    assert_eq!(run("{ action = 'missing_volume', target = 'late', at = '9s' }").rejections(), ["Missing"]);
}

#[test]
fn a_volume_of_a_peer_needs_a_peer() {
    let text = BASE.replace("store = 2", "store = 1") + "operator = [{ action = 'foreign_volume', from = 'peer' }]";
    let errors = Scenario::parse("operator.toml", &text, &registry()).err().unwrap().errors;
    assert_eq!(errors[0].message, "`store-0` has no peer");
}
