//! Damaged and hostile images.

use super::{Bench, Digest, gzip, layer, listing, unpacked, zstd};
use rand_core::{Rng, SeedableRng};
use serde_json::json;
use std::fs;
use std::path::PathBuf;

#[track_caller]
fn assert_refused(bench: &Bench, written: &str, expected: &str) {
    let error = bench.open(written).unwrap_err().to_string();
    assert!(error.contains(expected), "{error}");
    assert_eq!(bench.cached(), [] as [PathBuf; 0]);
}

#[test]
fn a_path_that_leads_outside_is_refused() {
    for entry in ["../x=1", "a/../../x=1", "/../x/", "x => ../../oci/index.json", "../.wh.oci", ".wh...", "../x -> a"] {
        let bench = Bench::with(&[layer(&["a/b=1"]), layer(&[entry])]);
        assert_refused(&bench, "oci", "has a path that leads outside it");
    }
    let bench = Bench::new();
    fs::write(bench.path("oci/manifest.json"), r#"[{"Config": "../secret"}]"#).unwrap();
    assert_refused(&bench, "oci", "has a path that leads outside it: ../secret");
    bench.index(&[("it", json!({ "digest": "sha256:../../../secret" }))]);
    assert_refused(&bench, "oci", "is no digest");
}

#[test]
fn links_are_followed_inside_the_image() {
    let lower = ["usr/lib/old=0", "lib -> usr/lib", "usr/up -> ../../../..", "usr/top -> /"];
    let upper = ["lib/a=1", "lib/.wh.old", "usr/up/b=2", "usr/top/c => lib/a"];
    let expected =
        ["b=2", "c=1", "lib -> usr/lib", "usr/", "usr/lib/", "usr/lib/a=1", "usr/top -> /", "usr/up -> ../../../.."];
    assert_eq!(unpacked(&[&lower, &upper]), expected);

    let outside = tempfile::tempdir().unwrap();
    fs::write(outside.path().join("file"), "mine").unwrap();
    let [folder, file] = ["", "/file"].map(|name| format!("link -> {}{name}", outside.path().display()));
    for entry in ["link/file=theirs", "link/new/", "link/.wh.file", "link/.wh..wh..opq"] {
        unpacked(&[&[&folder], &[entry]]);
    }
    unpacked(&[&[&file, "link=theirs"]]);
    assert_refused(&Bench::with(&[layer(&[&*folder, "copy => link/file"])]), "oci", "link/file, which is no file");
    assert_eq!(listing(outside.path()), ["file=mine"]);
}

#[test]
fn an_impossible_layer_is_refused() {
    let deep = [
        "a -> ".to_owned() + &"d/".repeat(49),
        "a/b -> ".to_owned() + &"d/".repeat(49),
        format!("a/b/{}", "d/".repeat(40)),
    ];
    let mut endless = tar::Builder::new(Vec::new());
    endless.append_pax_extensions([("comment", &vec![b'x'; 1 << 20][..])]).unwrap();
    let mut huge = tar::Header::from_byte_slice(&layer(&["a"])[..512]).clone();
    huge.set_size(1 << 40);
    huge.set_cksum();
    for (layer, expected) in [
        (layer(&["a -> b", "b -> a", "a/c"]), "a/c is in a loop of links"),
        (layer(&["a=1", "a/b"]), "a/b is below a file"),
        (layer(&["a/", "b => a"]), "a hard link leads to a, which is no file"),
        (layer(&[". -> /etc"]), "its root is no folder"),
        (layer(&["a=12345"])[..515].to_vec(), "layer 1: it is truncated"),
        (layer(&deep), "exceeds the limit of 128 names"),
        (endless.into_inner().unwrap(), "a header has more than 512 KiB"),
        (huge.as_bytes().to_vec(), "exceeds the limit of 64 GiB"),
    ] {
        assert_refused(&Bench::with(&[layer]), "oci", expected);
    }
}

#[test]
fn a_wrong_digest_is_refused() {
    let (right, wrong) = (layer(&["a=right"]), layer(&["a=wrong"]));
    let bench = Bench::with(std::slice::from_ref(&right));
    fs::write(bench.blob_path(&right), &wrong).unwrap();
    let expected = format!("layer 1 has the digest {} instead of {}", Digest::of(&wrong), Digest::of(&right));
    assert_refused(&bench, "oci", &expected);

    // The blob has its own digest, but is not the layer that the configuration means.
    let claim = json!({ "rootfs": { "diff_ids": [Digest::of(&right).to_string()] } });
    let manifest = bench.image(&[wrong], gzip, &claim);
    bench.index(&[("it", manifest.clone())]);
    assert_refused(&bench, "oci", &expected);

    fs::write(bench.path("oci/blobs").join(manifest["digest"].as_str().unwrap().replace(':', "/")), "{}").unwrap();
    assert_refused(&bench, "oci", "has the digest");
}

#[test]
fn a_truncated_archive_is_refused() {
    let bench = Bench::with(&[layer(&["a=1", "b=2"])]);
    let whole = bench.archive();
    let end = whole.iter().rposition(|byte| *byte != 0).unwrap();
    for (bytes, start, end) in [(gzip(&whole), 64, usize::MAX), (zstd(&whole), 300, 600), (whole, 512, end)] {
        for len in (start..end.min(bytes.len())).step_by(64) {
            fs::write(bench.path("cut"), &bytes[..len]).unwrap();
            assert_refused(&bench, "cut", "truncated");
        }
    }
}

#[test]
fn a_file_that_is_no_image_is_refused() {
    let bench = Bench::new();
    for bytes in [Vec::new(), b"text".repeat(500), layer(&["bin/sh=1"])] {
        fs::write(bench.path("file"), bytes).unwrap();
        assert_refused(&bench, "file", "is neither an OCI layout nor an archive of `docker save`");
    }
}

#[test]
fn a_changed_byte_gives_an_error_or_the_same_tree() {
    let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(1);
    let layers = [layer(&["a/b=1", "c -> a", "d => a/b"]), layer(&["c/.wh.b", "c/e=2"])];
    for compress in [<[u8]>::to_vec, gzip, zstd] {
        let bench = Bench::new();
        bench.index(&[("it", bench.image(&layers, compress, &json!({})))]);
        let whole = bench.archive();
        let places = Vec::from_iter((0..whole.len()).filter(|place| whole[*place] != 0));
        for _ in 0..150 {
            let (mut bytes, place) = (whole.clone(), places[random.next_u32() as usize % places.len()]);
            bytes[place] ^= (random.next_u32() as u8).max(1);
            crate::image::fuzz_image(&bytes[place / 512 * 512..]);
            fs::write(bench.path("changed"), bytes).unwrap();
            if let Ok(image) = bench.open("changed") {
                assert_eq!(listing(&image.root), ["a/", "a/e=2", "c -> a", "d=1"]);
                fs::remove_dir_all(bench.path("cache")).unwrap();
            }
            assert_eq!(bench.cached(), [] as [PathBuf; 0]);
        }
    }
}
