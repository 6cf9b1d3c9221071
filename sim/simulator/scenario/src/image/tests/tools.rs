//! Compares with what other tools write and unpack.

use super::{Bench, layer, listing, walk};
use rand_core::{Rng, SeedableRng};
use std::os::unix::fs::MetadataExt;
use std::process::Command;

fn succeeds(bench: &Bench, command: &str) -> bool {
    let mut words = command.split(' ');
    Command::new(words.next().unwrap()).args(words).current_dir(bench.path("")).output().unwrap().status.success()
}

/// Few names, so that entries often meet. Like real layers, it has its whiteouts first.
fn random_layer(random: &mut impl Rng) -> Vec<String> {
    let mut pick = |choices: &[&'static str]| choices[random.next_u32() as usize % choices.len()];
    let mut entries = Vec::from_iter((0..5).map(|nth| {
        let (folder, name, target) =
            (pick(&["", "", "a/", "b/", "a/b/"]), pick(&["a", "b", "f"]), pick(&["a", "/b", "../a/b", "f"]));
        match pick(&["folder", "folder", "file", "link", "whiteout", "opaque"]) {
            "folder" => format!("{} {nth} {folder}{name}/", pick(&["755", "2750", "1777"])),
            "file" => format!("{} {nth} {folder}f={name}{nth}", pick(&["644", "4755", "400"])),
            "link" => format!("777 {nth} {folder}{name} -> {target}"),
            "whiteout" => format!("{folder}.wh.{name}"),
            _ => format!("{folder}.wh..wh..opq"),
        }
    }));
    entries.sort_by_key(|entry| !entry.contains(".wh."));
    entries
}

#[test]
fn random_layers_give_the_tree_of_umoci() {
    if skip::lacks("umoci") {
        return;
    }
    let is_root = rustix::process::geteuid().is_root();
    let unpack = format!("umoci raw unpack --rootless={} --image oci:it theirs", !is_root);
    let mut compared = 0;
    for seed in 0..40 {
        let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(seed);
        let entries = [(); 3].map(|()| random_layer(&mut random));
        let bench = Bench::with(&entries.each_ref().map(|entries| layer(entries)));
        // Some have a file below a file, or a loop of links.
        if !succeeds(&bench, &unpack) {
            continue;
        }
        let (ours, theirs) =
            (bench.open("oci").unwrap_or_else(|error| panic!("{error}: {entries:?}")), bench.path("theirs"));
        assert_eq!(listing(&ours.root), listing(&theirs), "{entries:?}");
        // An implied folder has no owner or mode of its own, and these tests give every other one the group 1 or higher.
        for name in walk(&theirs).iter().filter(|name| ours.owners[*name].gid > 0) {
            let (inode, found) = (ours.owners[name], theirs.join(name).symlink_metadata().unwrap());
            assert_eq!(inode.mode, found.mode() & 0o7777, "{name} in {entries:?}");
            assert!(!is_root || (inode.uid, inode.gid) == (found.uid(), found.gid()), "{name} in {entries:?}");
        }
        compared += 1;
    }
    assert!(compared >= 20, "{compared}");
}

#[test]
fn all_forms_that_skopeo_writes_are_one_image() {
    if skip::lacks("skopeo") {
        return;
    }
    let bench = Bench::with(&[layer(&["a/b=1", "c=2"]), layer(&["a/.wh.b", "d -> c"])]);
    let digest = bench.open("oci").unwrap().digest;
    for (name, destination) in [
        ("docker.tar", "docker-archive:docker.tar:shop:1"),
        ("oci.tar", "oci-archive:oci.tar"),
        ("zstd", "--dest-compress-format=zstd oci:zstd:it"),
        ("chunked", "--dest-compress-format=zstd:chunked oci:chunked:it"),
    ] {
        assert!(
            succeeds(&bench, &format!("skopeo --insecure-policy --tmpdir . copy oci:oci:it {destination}")),
            "{name}"
        );
        std::fs::remove_dir_all(bench.path("cache")).unwrap();
        let image = bench.open(name).unwrap();
        assert_eq!(listing(&image.root), ["a/", "c=2", "d -> c"]);
        assert_eq!(image.digest, digest, "{name}");
    }
}
