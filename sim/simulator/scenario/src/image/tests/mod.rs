//! Images that the tests write byte by byte, so that they can also be wrong.

mod faulty;
mod tools;

use super::cache::Cache;
use super::source::from_path;
use super::stream::Digest;
use super::{Image, ImageError};
use contract::program::Inode;
use serde_json::{Value, json};
use std::fs;
use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use tar::EntryType;

const MODIFIED: u64 = 1_700_000_000;

/// Each entry is `folder/`, `file=text`, `link -> target`, `link => target` for a hard link, or the name of an empty file.
/// It may begin with an octal mode and an owner, as in `4755 70 bin/su`.
fn layer(entries: &[impl AsRef<str>]) -> Vec<u8> {
    let mut builder = tar::Builder::new(Vec::new());
    for entry in entries.iter().map(AsRef::as_ref) {
        let (mode, owner, entry) = match Vec::from_iter(entry.splitn(3, ' '))[..] {
            [mode, owner, rest] if let Ok(mode) = u32::from_str_radix(mode, 8) => (mode, owner.parse().unwrap(), rest),
            _ => (0o755, 0, entry),
        };
        let (kind, name, target, text) =
            match (entry.split_once(" -> "), entry.split_once(" => "), entry.split_once('=')) {
                (Some((name, target)), ..) => (EntryType::Symlink, name, target, ""),
                (_, Some((name, target)), _) => (EntryType::Link, name, target, ""),
                (.., Some((name, text))) => (EntryType::Regular, name, "", text),
                _ => (if entry.ends_with('/') { EntryType::Directory } else { EntryType::Regular }, entry, "", ""),
            };
        let mut header = tar::Header::new_ustar();
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_link_name_literal(target).unwrap();
        header.set_entry_type(kind);
        header.set_mode(mode);
        header.set_uid(owner);
        header.set_gid(owner + 1);
        header.set_mtime(MODIFIED);
        header.set_size(text.len() as u64);
        header.set_cksum();
        builder.append(&header, text.as_bytes()).unwrap();
    }
    builder.into_inner().unwrap()
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

/// Has two frames, and one to skip after each, like `zstd:chunked`.
fn zstd(bytes: &[u8]) -> Vec<u8> {
    let frame = |half| ruzstd::encoding::compress_to_vec(half, ruzstd::encoding::CompressionLevel::Fastest);
    let (first, second) = bytes.split_at(700);
    let skipped = b"\x50\x2a\x4d\x18\x02\0\0\0hi".to_vec();
    [frame(first), skipped.clone(), frame(second), skipped].concat()
}

/// A folder with an OCI layout and a cache.
struct Bench(tempfile::TempDir);

impl Bench {
    fn new() -> Bench {
        let bench = Bench(tempfile::tempdir().unwrap());
        fs::create_dir_all(bench.path("oci/blobs/sha256")).unwrap();
        fs::write(bench.path("oci/oci-layout"), r#"{"imageLayoutVersion": "1.0.0"}"#).unwrap();
        bench
    }

    /// With one image, whose tag is `it`.
    fn with(layers: &[Vec<u8>]) -> Bench {
        let bench = Bench::new();
        bench.index(&[("it", bench.image(layers, <[u8]>::to_vec, &json!({})))]);
        bench
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn blob_path(&self, bytes: &[u8]) -> PathBuf {
        self.path("oci/blobs/sha256").join(Digest::of(bytes).hex())
    }

    /// Returns its descriptor.
    fn blob(&self, kind: &str, bytes: &[u8]) -> Value {
        fs::write(self.blob_path(bytes), bytes).unwrap();
        let kind = format!("application/vnd.oci.image.{kind}");
        json!({ "mediaType": kind, "digest": Digest::of(bytes).to_string(), "size": bytes.len() })
    }

    /// `changes` replaces keys of the configuration.
    fn image(&self, layers: &[Vec<u8>], compress: fn(&[u8]) -> Vec<u8>, changes: &Value) -> Value {
        let digests = Vec::from_iter(layers.iter().map(|layer| Digest::of(layer).to_string()));
        let mut config =
            json!({ "os": "linux", "architecture": "amd64", "rootfs": { "type": "layers", "diff_ids": digests } });
        config.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        let config = self.blob("config.v1+json", config.to_string().as_bytes());
        let layers = Vec::from_iter(layers.iter().map(|layer| self.blob("layer.v1.tar", &compress(layer))));
        let manifest = json!({ "schemaVersion": 2, "config": config, "layers": layers });
        self.blob("manifest.v1+json", manifest.to_string().as_bytes())
    }

    fn index(&self, images: &[(&str, Value)]) {
        let tagged = images.iter().cloned().map(|(tag, mut image)| {
            image["annotations"] = json!({ "org.opencontainers.image.ref.name": tag });
            image
        });
        let index = json!({ "schemaVersion": 2, "manifests": Vec::from_iter(tagged) });
        fs::write(self.path("oci/index.json"), index.to_string()).unwrap();
    }

    /// The layout as an archive, in the order of `docker save`.
    fn archive(&self) -> Vec<u8> {
        let mut builder = tar::Builder::new(Vec::new());
        builder.append_dir_all("blobs", self.path("oci/blobs")).unwrap();
        for name in ["oci-layout", "index.json"] {
            builder.append_path_with_name(self.path("oci").join(name), name).unwrap();
        }
        builder.into_inner().unwrap()
    }

    fn cache(&self) -> Cache {
        Cache(self.path("cache"))
    }

    fn open(&self, written: &str) -> Result<Image, ImageError> {
        let (name, tag) = written.split_once(':').map_or((written, None), |(name, tag)| (name, Some(tag)));
        from_path(&self.cache(), written, &self.path(name), tag)
            .map_err(|problem| ImageError { written: written.into(), problem })
    }

    fn cached(&self) -> Vec<PathBuf> {
        self.path("cache").read_dir().into_iter().flatten().map(|entry| entry.unwrap().path()).collect()
    }
}

/// All paths below a folder, sorted.
fn walk(root: &Path) -> Vec<String> {
    let (mut paths, mut pending) = (Vec::new(), vec![root.to_owned()]);
    while let Some(folder) = pending.pop() {
        for entry in folder.read_dir().unwrap().map(Result::unwrap) {
            paths.push(entry.path().strip_prefix(root).unwrap().to_str().unwrap().to_owned());
            pending.extend(entry.file_type().unwrap().is_dir().then(|| entry.path()));
        }
    }
    paths.sort();
    paths
}

/// A tree in the notation of [`layer`].
fn listing(root: &Path) -> Vec<String> {
    let line = |name: String| match root.join(&name) {
        path if path.is_symlink() => format!("{name} -> {}", path.read_link().unwrap().display()),
        path if path.is_dir() => format!("{name}/"),
        path => format!("{name}={}", fs::read_to_string(path).unwrap()),
    };
    walk(root).into_iter().map(line).collect()
}

fn unpacked(layers: &[&[&str]]) -> Vec<String> {
    let bench = Bench::with(&Vec::from_iter(layers.iter().map(|entries| layer(entries))));
    listing(&bench.open("oci").unwrap().root)
}

#[test]
fn whiteouts_hide_only_what_lower_layers_have_added() {
    let lower = ["a/old=1", "a/deep/old=2", "b/old=3", "c=4", "d=5"];
    let upper = ["a/deep/new=6", "a/.wh..wh..opq", "a/later=7", ".wh.b", "c=8", ".wh.c", ".wh.absent", "x/.wh.y"];
    assert_eq!(unpacked(&[&lower, &upper]), ["a/", "a/deep/", "a/deep/new=6", "a/later=7", "c=8", "d=5"]);
}

#[test]
fn an_entry_replaces_one_of_another_type() {
    let lower = ["folder/file=1", "file=2", "link -> kept", "kept/file=3", "other -> file"];
    let upper = ["folder=4", "file/", "link/", "kept/", "other=5"];
    assert_eq!(unpacked(&[&lower, &upper]), ["file/", "folder=4", "kept/", "kept/file=3", "link/", "other=5"]);
}

#[test]
fn a_hard_link_keeps_its_contents_when_its_target_is_replaced() {
    let bench = Bench::with(&[layer(&["a=old", "b => a"]), layer(&["c => /b", "a=new"])]);
    let root = bench.open("oci").unwrap().root;
    assert_eq!(listing(&root), ["a=new", "b=old", "c=old"]);
    assert_eq!(root.join("b").metadata().unwrap().ino(), root.join("c").metadata().unwrap().ino());
}

#[test]
fn owners_and_modes_are_kept_beside_files_that_the_user_can_read() {
    let bench = Bench::with(&[layer(&["0 70 closed/", "6111 71 closed/su=x", "0 72 shadow=y", "1777 0 tmp/"])]);
    for image in [bench.open("oci").unwrap(), bench.open("oci").unwrap()] {
        assert_eq!(image.owners["closed/su"], Inode { uid: 71, gid: 72, mode: 0o6111 });
        assert_eq!(image.owners["tmp"].mode, 0o1777);
        for (name, mode) in [("closed", 0o700), ("closed/su", 0o711), ("shadow", 0o600), ("tmp", 0o755)] {
            let found = image.root.join(name).metadata().unwrap();
            assert_eq!((found.mode() & 0o7777, found.mtime() as u64), (mode, MODIFIED), "{name}");
        }
    }
}

#[test]
fn the_configuration_says_how_the_image_starts() {
    let config = json!({ "config": {
        "Entrypoint": ["start"], "Cmd": null, "Env": ["A=1"], "User": "70:70", "WorkingDir": "/srv", "StopSignal": "SIGINT",
        "Healthcheck": { "Test": ["CMD", "ready"], "Interval": 5 }, "Volumes": { "/data": {} }, "Labels": null,
    } });
    let bench = Bench::new();
    bench.index(&[("it", bench.image(&[], gzip, &config))]);
    let Image { entrypoint, cmd, env, user, workdir, stop_signal, health, volumes, .. } = bench.open("oci").unwrap();
    assert_eq!(
        [entrypoint, cmd, env, health, volumes].map(|it| it.join(" ")),
        ["start", "", "A=1", "CMD ready", "/data"]
    );
    assert_eq!([user, workdir, stop_signal], ["70:70", "/srv", "SIGINT"]);
}

#[test]
fn every_compression_gives_the_same_image() {
    let mut digests = Vec::new();
    for compress in [<[u8]>::to_vec, gzip, zstd] {
        let bench = Bench::new();
        bench.index(&[("it", bench.image(&[layer(&["a=1", "b=2"])], compress, &json!({})))]);
        fs::write(bench.path("image"), compress(&bench.archive())).unwrap();
        let image = bench.open("image").unwrap();
        assert_eq!(listing(&image.root), ["a=1", "b=2"]);
        digests.push(image.digest.unwrap());
    }
    assert!(digests.iter().all(|digest| *digest == digests[0]));
}

#[test]
fn a_layer_may_end_right_after_its_last_file() {
    let bench = Bench::with(&[layer(&["a=123"])[..515].to_vec(), layer(&["b/"])[..512].to_vec(), Vec::new()]);
    assert_eq!(listing(&bench.open("oci").unwrap().root), ["a=123", "b/"]);
}

#[test]
fn an_index_gives_the_image_for_this_platform() {
    let bench = Bench::new();
    let image = |name: &str, platform| bench.image(&[layer(&[name])], gzip, &platform);
    let arm = image("arm", json!({ "architecture": "arm64" }));
    let platforms = [
        arm.clone(),
        image("v3", json!({ "variant": "v3" })),
        image("plain", json!({})),
        image("attestation", json!({ "os": "unknown", "architecture": "unknown" })),
        json!({ "digest": Digest::of(b"never pulled").to_string() }),
    ];
    let nested = bench.blob("index.v1+json", json!({ "manifests": platforms }).to_string().as_bytes());
    bench.index(&[("docker.io/library/db:latest", nested), ("web:1", image("web", json!({}))), ("arm", arm)]);
    assert_eq!(listing(&bench.open("oci:db").unwrap().root), ["plain="]);
    assert_eq!(listing(&bench.open("oci:web:1").unwrap().root), ["web="]);
    assert!(bench.open("oci:arm").unwrap_err().to_string().ends_with("is for linux/arm64, not for linux/amd64"));
    for written in ["oci", "oci:web"] {
        assert!(bench.open(written).unwrap_err().help().ends_with("db:latest, web:1"));
    }
}

#[test]
fn an_old_archive_may_store_a_repeated_layer_as_a_link() {
    let (bench, same) = (Bench::new(), layer(&["a=1"]));
    let digest = Digest::of(&same).to_string();
    let config =
        json!({ "os": "linux", "architecture": "amd64", "rootfs": { "diff_ids": [digest, digest] } }).to_string();
    let name = format!("{}.json", Digest::of(config.as_bytes()).hex());
    let saved = json!([{ "Config": name, "RepoTags": null, "Layers": ["1/layer.tar", "2/layer.tar"] }]);
    let text = String::from_utf8(same).unwrap();
    let members = [
        format!("{name}={config}"),
        format!("1/layer.tar={text}"),
        "2/layer.tar -> ../1/layer.tar".into(),
        format!("manifest.json={saved}"),
    ];
    fs::write(bench.path("old.tar"), layer(&members)).unwrap();
    assert_eq!(listing(&bench.open("old.tar").unwrap().root), ["a=1"]);
}

#[test]
fn a_cached_image_is_not_read_again_unless_its_entry_is_damaged() {
    let only = layer(&["a=1"]);
    let bench = Bench::with(std::slice::from_ref(&only));
    let root = bench.open("oci").unwrap().root;
    fs::write(root.with_file_name("about"), "damaged").unwrap();
    assert_eq!(bench.open("oci").unwrap().root, root);
    fs::remove_file(bench.blob_path(&only)).unwrap();
    assert_eq!(listing(&bench.open("oci").unwrap().root), ["a=1"]);
    assert_eq!(bench.cached().len(), 1);
}

#[test]
fn a_compressed_archive_is_read_again_after_it_has_changed() {
    let bench = Bench::new();
    for entry in ["a=1", "a=1", "a=22"] {
        fs::write(bench.path("image.tgz"), gzip(&Bench::with(&[layer(&[entry])]).archive())).unwrap();
        for _ in 0..2 {
            assert_eq!(listing(&bench.open("image.tgz").unwrap().root), [entry]);
        }
    }
}

#[test]
fn parallel_commands_share_one_entry_and_remove_the_draft_of_a_killed_one() {
    let bench = Bench::with(&[layer(&Vec::from_iter((0..200).map(|nth| format!("{nth}=x"))))]);
    fs::create_dir_all(bench.path("cache/draft-killed/contents")).unwrap();
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| assert_eq!(walk(&bench.open("oci").unwrap().root).len(), 200));
        }
    });
    assert_eq!(bench.cached().len(), 1);
}

#[test]
fn only_entries_that_are_not_in_use_make_room() {
    let bench = Bench::with(&[layer(&["a=1"])]);
    let used = bench.open("oci").unwrap().root.parent().unwrap().to_owned();
    fs::create_dir(bench.path("cache/idle")).unwrap();
    fs::copy(used.join("about"), bench.path("cache/idle/about")).unwrap();
    std::os::unix::fs::symlink("idle", bench.path("cache/alias")).unwrap();
    bench.cache().make_room(1 << 20);
    assert_eq!(bench.cached().len(), 3);
    bench.cache().make_room(0);
    assert_eq!(bench.cached(), [bench.path("cache").join(used.file_name().unwrap())]);
}

#[test]
fn a_plain_folder_is_its_own_root() {
    let bench = Bench::new();
    let bases = [bench.path("absent"), bench.path("oci")];
    let image = super::open("blobs", &bases).unwrap();
    assert_eq!((&image.root, &image.digest), (&bench.path("oci/blobs").canonicalize().unwrap(), &None));
    for written in ["", "./blob", "image.tar", "--help", "a b"] {
        assert!(super::open(written, &bases).unwrap_err().to_string().ends_with("does not exist"), "{written}");
    }
}
