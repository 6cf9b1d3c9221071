//! Checks the files that no test can run: the container image and GitHub's workflows.

use super::demand;
use super::tree::{self, TextFile};

/// The first major version of each action that runs on Node.js 24. GitHub has retired Node.js 20.
const ACTIONS: [(&str, u32); 7] = [
    ("checkout", 5),
    ("setup-node", 5),
    ("cache", 5),
    ("cache/restore", 5),
    ("cache/save", 5),
    ("upload-artifact", 6),
    ("download-artifact", 7),
];

/// Whether the last stage installs the authorities while it is still root.
fn trusts_authorities(containerfile: &str) -> bool {
    let stage = containerfile.rsplit("\nFROM ").next().unwrap_or_default();
    let mut as_root = stage.lines().take_while(|line| !line.starts_with("USER "));
    as_root.any(|line| line.starts_with("RUN apt-get update && apt-get install") && line.contains(" ca-certificates"))
}

fn outdated_actions(files: &[TextFile]) -> Vec<String> {
    let is_current = |action: &str| {
        let (name, version) = action.split_once("@v").unwrap_or_default();
        ACTIONS.iter().any(|(known, least)| *known == name && version.parse().is_ok_and(|it: u32| it >= *least))
    };
    let mut complaints = Vec::new();
    for file in files.iter().filter(|file| file.path.ends_with(".yml")) {
        let actions = file.text.lines().filter_map(|line| Some(line.split_once("uses: actions/")?.1));
        complaints.extend(actions.filter(|it| !is_current(it)).map(|action| format!("{}: {action}", file.path)));
    }
    complaints
}

#[test]
fn the_image_trusts_the_public_authorities() {
    let containerfile = tree::file("deploy/Containerfile").text;
    assert!(trusts_authorities(&containerfile), "install ca-certificates in the last stage");
    assert!(!trusts_authorities(&format!("{containerfile}FROM debian\n")), "an earlier stage does not count");
}

#[test]
fn workflows_use_actions_that_github_still_runs() {
    demand("use a later version, or add the action to ACTIONS:", &outdated_actions(&tree::texts()));
    let old = TextFile::made_up("a.yml", "- uses: actions/upload-artifact@v5\n- uses: actions/checkout@v6\n");
    assert_eq!(outdated_actions(&[old]), ["a.yml: upload-artifact@v5"]);
}
