//! The JSON documents of an image, and the choice among the images of a bundle.
//!
//! They follow the OCI Image Format Specification 1.1, and Docker's Image Specification 1.3 for `manifest.json` and
//! `Healthcheck`. Go writes an empty list as `null`, so every list is optional.

use super::bundle::{Bundle, lacks};
use super::error::Problem;
use super::stream::Digest;
use contract::program::Image;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use std::collections::{BTreeMap, BTreeSet};

const PLATFORM: &str = "linux/amd64";
const LAYERS_MAX: usize = 500;
/// For the indexes and manifests of one bundle.
const DOCUMENTS_MAX: usize = 1000;
const TAG_ANNOTATIONS: [&str; 2] = ["io.containerd.image.name", "org.opencontainers.image.ref.name"];

/// An index has `manifests`, and a manifest has the other two.
#[derive(Deserialize)]
struct Listing {
    manifests: Option<Vec<Descriptor>>,
    config: Option<Descriptor>,
    layers: Option<Vec<Descriptor>>,
}

#[derive(Deserialize)]
struct Descriptor {
    digest: String,
    annotations: Option<BTreeMap<String, String>>,
}

impl Descriptor {
    fn path(&self) -> Result<String, Problem> {
        Ok(format!("blobs/sha256/{}", Digest::parse(&self.digest)?.hex()))
    }
}

/// An element of `manifest.json`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Saved {
    config: String,
    repo_tags: Option<Vec<String>>,
    layers: Option<Vec<String>>,
}

#[derive(Deserialize)]
pub(super) struct Configuration {
    os: Option<String>,
    architecture: Option<String>,
    variant: Option<String>,
    pub config: Option<Defaults>,
    pub created: Option<String>,
    rootfs: Option<RootFs>,
}

#[derive(Deserialize)]
struct RootFs {
    diff_ids: Option<Vec<String>>,
}

/// How a container of the image starts.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Defaults {
    entrypoint: Option<Vec<String>>,
    cmd: Option<Vec<String>>,
    env: Option<Vec<String>>,
    user: Option<String>,
    working_dir: Option<String>,
    stop_signal: Option<String>,
    healthcheck: Option<Healthcheck>,
    volumes: Option<BTreeMap<String, IgnoredAny>>,
}

impl From<Defaults> for Image {
    fn from(defaults: Defaults) -> Image {
        Image {
            entrypoint: defaults.entrypoint.unwrap_or_default(),
            cmd: defaults.cmd.unwrap_or_default(),
            env: defaults.env.unwrap_or_default(),
            user: defaults.user.unwrap_or_default(),
            workdir: defaults.working_dir.unwrap_or_default(),
            stop_signal: defaults.stop_signal.unwrap_or_default(),
            health: defaults.healthcheck.and_then(|it| it.test).unwrap_or_default(),
            volumes: defaults.volumes.unwrap_or_default().into_keys().collect(),
            ..Image::default()
        }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Healthcheck {
    test: Option<Vec<String>>,
}

impl Configuration {
    fn platform(&self) -> String {
        let [os, architecture] = [&self.os, &self.architecture].map(|it| it.as_deref().unwrap_or("unknown"));
        format!("{os}/{architecture}")
    }
}

/// One image of a bundle.
pub(super) struct Manifest {
    tags: Vec<String>,
    pub digest: Digest,
    /// The bytes that have that digest.
    pub document: Vec<u8>,
    configuration: Configuration,
    layers: Vec<String>,
}

impl Manifest {
    fn read(bundle: &Bundle, tags: Vec<String>, config: &str, layers: Vec<String>) -> Result<Manifest, Problem> {
        let document = bundle.document(config)?.ok_or_else(|| lacks(config))?;
        Ok(Manifest { tags, digest: Digest::of(&document), configuration: parse(&document, config)?, document, layers })
    }

    /// The path of each layer, lowest first, and its digest after decompression.
    pub fn layers(&self) -> Result<Vec<(&str, Digest)>, Problem> {
        let digests = self.configuration.rootfs.as_ref().and_then(|it| it.diff_ids.as_deref()).unwrap_or_default();
        if digests.len() != self.layers.len() {
            return Err(Problem::Damaged("its manifest and its configuration list different layers".into()));
        }
        if digests.len() > LAYERS_MAX {
            return Err(Problem::TooLarge(format!("{LAYERS_MAX} layers")));
        }
        self.layers.iter().zip(digests).map(|(path, digest)| Ok((&**path, Digest::parse(digest)?))).collect()
    }
}

pub(super) fn parse<T: DeserializeOwned>(bytes: &[u8], name: &str) -> Result<T, Problem> {
    serde_json::from_slice(bytes).map_err(|error| Problem::Damaged(format!("{name}: {error}")))
}

/// The one image for this platform, among those with the tag if there is one.
pub(super) fn choose(bundle: &Bundle, tag: Option<&str>) -> Result<Manifest, Problem> {
    let mut images = list(bundle)?;
    let tags = |images: &[Manifest]| Vec::from_iter(BTreeSet::from_iter(images.iter().flat_map(|it| it.tags.clone())));
    if let Some(tag) = tag {
        let all = tags(&images);
        let is_exact = all.iter().any(|it| it == tag);
        images.retain(|image| image.tags.iter().any(|it| if is_exact { it == tag } else { short(it) == short(tag) }));
        if images.is_empty() {
            return Err(Problem::NoSuchTag(all));
        }
    }
    let platforms = BTreeSet::from_iter(images.iter().map(|it| it.configuration.platform()));
    images.retain(|it| it.configuration.platform() == PLATFORM);
    // Of an image's variants, such as v1 and v3, the lowest runs on every processor.
    images.sort_by(|a, b| (&a.tags, &a.configuration.variant).cmp(&(&b.tags, &b.configuration.variant)));
    images.dedup_by(|later, first| {
        later.tags == first.tags && later.configuration.variant != first.configuration.variant
    });
    if images.iter().any(|it| it.digest != images[0].digest) {
        return Err(Problem::Ambiguous(tags(&images)));
    }
    images.pop().ok_or_else(|| Problem::OtherPlatform(Vec::from_iter(platforms)))
}

/// A name without the parts that Docker and Podman add.
fn short(name: &str) -> &str {
    let name =
        ["docker.io/library/", "docker.io/", "localhost/"].iter().find_map(|it| name.strip_prefix(it)).unwrap_or(name);
    name.trim_suffix(":latest")
}

/// Newer archives have both lists. Only the index has all platforms, and only `manifest.json` is sure to have untagged images.
fn list(bundle: &Bundle) -> Result<Vec<Manifest>, Problem> {
    let mut walk = Walk { bundle, documents: 0, images: Vec::new(), missing: None };
    if let Some(index) = bundle.document("index.json")? {
        walk.visit(parse(&index, "index.json")?)?;
    }
    if walk.images.is_empty()
        && let Some(saved) = bundle.document("manifest.json")?
    {
        for Saved { config, repo_tags, layers } in parse::<Vec<_>>(&saved, "manifest.json")? {
            walk.count()?;
            walk.images.push(Manifest::read(
                bundle,
                repo_tags.unwrap_or_default(),
                &config,
                layers.unwrap_or_default(),
            )?);
        }
    }
    if !walk.images.is_empty() {
        return Ok(walk.images);
    }
    Err(walk.missing.map_or(Problem::NoImage, |name| lacks(&name)))
}

struct Walk<'a> {
    bundle: &'a Bundle,
    documents: usize,
    images: Vec<Manifest>,
    /// An index may list platforms that were never pulled, so this is an error only if nothing else is there.
    missing: Option<String>,
}

impl Walk<'_> {
    fn count(&mut self) -> Result<(), Problem> {
        self.documents += 1;
        if self.documents > DOCUMENTS_MAX {
            Err(Problem::TooLarge(format!("{DOCUMENTS_MAX} manifests")))
        } else {
            Ok(())
        }
    }

    fn visit(&mut self, index: Listing) -> Result<(), Problem> {
        let mut pending = vec![(index, Vec::<String>::new())];
        while let Some((listing, tags)) = pending.pop() {
            for child in listing.manifests.unwrap_or_default() {
                self.count()?;
                let (path, annotations) = (child.path()?, child.annotations.unwrap_or_default());
                let own = TAG_ANNOTATIONS.iter().filter_map(|key| annotations.get(*key));
                let tags = if tags.is_empty() { own.cloned().collect() } else { tags.clone() };
                match self.bundle.document(&path)? {
                    Some(bytes) => pending.push((parse(&bytes, &path)?, tags)),
                    None => self.missing = Some(path),
                }
            }
            let Some(config) = listing.config.as_ref().map(Descriptor::path).transpose()? else { continue };
            if self.bundle.open(&config)?.is_none() {
                self.missing = Some(config);
                continue;
            }
            let layers = listing.layers.iter().flatten().map(Descriptor::path).collect::<Result<_, _>>()?;
            self.images.push(Manifest::read(self.bundle, tags, &config, layers)?);
        }
        Ok(())
    }
}

pub(super) fn fuzz(bytes: &[u8]) {
    let _ = (parse::<Listing>(bytes, ""), parse::<Vec<Saved>>(bytes, ""), parse::<Configuration>(bytes, ""));
}
