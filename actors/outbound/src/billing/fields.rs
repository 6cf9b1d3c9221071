//! The fields of a request that determine its cost.

use super::contains;
use crate::multipart::{self, Part};
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// Bytes per second at the lowest bit rate of Opus, 6 kbit/s.
const AUDIO_BYTES_MIN: u64 = 750;
/// Lists around an image: messages, their content, a tool result's content.
const IMAGE_DEPTH: usize = 3;
/// Longer fields are ignored, because a parsed value takes many times its length in memory.
const FIELD_BYTES: usize = 1 << 20;
/// A model with one of these in its name searches the web in every call.
const SEARCH_MODELS: [&str; 3] = ["-search-preview", "-search-api", ":online"];

/// A value that is parsed on demand, so that an unexpected type spoils no other field. Empty if it is absent.
#[derive(Clone, Copy, Default)]
pub(super) struct Lazy<'j>(pub &'j str);

impl<'de: 'j, 'j> Deserialize<'de> for Lazy<'j> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        <&RawValue>::deserialize(from).map(|raw| Lazy(raw.get()))
    }
}

impl<'j> Lazy<'j> {
    pub fn is_set(self) -> bool {
        !["", "null"].contains(&self.0)
    }

    pub fn get<T: Deserialize<'j> + Default>(self) -> T {
        if self.is_set() { serde_json::from_str(self.0).unwrap_or_default() } else { T::default() }
    }
}

/// An object whose fields are parsed on demand.
#[derive(Default, Deserialize)]
#[serde(transparent, bound(deserialize = "'de: 'j"))]
pub(super) struct Object<'j>(BTreeMap<String, Lazy<'j>>);

impl<'j> Object<'j> {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn field(&self, name: &str) -> Lazy<'j> {
        self.0.get(name).copied().unwrap_or_default()
    }

    pub fn fields(&self) -> impl Iterator<Item = (&str, Lazy<'j>)> {
        self.0.iter().map(|(name, field)| (name.as_str(), *field))
    }

    pub fn remove(&mut self, name: &str) -> Lazy<'j> {
        self.0.remove(name).unwrap_or_default()
    }

    /// Returns a field that is a string without escapes, or else the empty string.
    pub fn word(&self, name: &str) -> &'j str {
        self.field(name).get()
    }

    pub fn value(&self, name: &str) -> Value {
        let field = self.field(name);
        if field.0.len() <= FIELD_BYTES { field.get() } else { Value::Null }
    }

    /// Whether a field is a list that is not empty.
    pub fn has_items(&self, name: &str) -> bool {
        self.field(name).0.strip_prefix('[').is_some_and(|rest| !rest.trim_start().starts_with(']'))
    }
}

#[derive(Default, Deserialize)]
#[serde(default, bound(deserialize = "'de: 'j"))]
pub(super) struct Fields<'j> {
    pub model: Lazy<'j>,
    max_tokens: Option<u64>,
    max_completion_tokens: Option<u64>,
    max_output_tokens: Option<u64>,
    n: Option<u64>,
    best_of: Option<u64>,
    pub stream: Option<bool>,
    stream_options: Lazy<'j>,
    pub background: Lazy<'j>,
    background_options: Lazy<'j>,
    pub service_tier: Lazy<'j>,
    pub speed: Lazy<'j>,
    pub inference_geo: Lazy<'j>,
    max_tool_calls: Lazy<'j>,
    pub seconds: Lazy<'j>,
    pub audio: Lazy<'j>,
    pub input: Lazy<'j>,
    pub prompt: Lazy<'j>,
    pub images: Lazy<'j>,
    requests: Lazy<'j>,
    messages: Lazy<'j>,
    tools: Lazy<'j>,
    previous_response_id: Lazy<'j>,
    conversation: Lazy<'j>,
    thread: Lazy<'j>,
    fallbacks: Lazy<'j>,
    mcp_servers: Lazy<'j>,
    web_search_options: Lazy<'j>,
    enable_search: Lazy<'j>,
    plugins: Lazy<'j>,
    /// The model that a form names.
    #[serde(skip)]
    form_model: Option<&'j str>,
    #[serde(skip)]
    pub files: Vec<&'j [u8]>,
}

/// A message, a part of one, a tool, or a request in a batch.
#[derive(Default, Deserialize)]
#[serde(default, bound(deserialize = "'de: 'j"))]
struct Item<'j> {
    r#type: &'j str,
    #[serde(alias = "output")]
    content: Lazy<'j>,
    params: Lazy<'j>,
    max_uses: Option<u64>,
}

/// A request's use of tools that the vendor runs.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Hosted {
    pub is_used: bool,
    pub searches: u64,
    /// Whether a search is no tool call, so that the reply need not list it.
    pub searches_without_tool: bool,
    /// Whether a tool other than the web search has a fee.
    pub has_other_fees: bool,
    /// Whether the request allows any number of searches.
    pub has_unlimited_searches: bool,
    pub generates_images: bool,
}

impl<'j> Fields<'j> {
    /// Reads JSON or a multipart form; `None` if it is neither, or if a field is ambiguous.
    pub fn read(payload: &'j [u8]) -> Option<Fields<'j>> {
        match payload.trim_ascii_start() {
            [] => Some(Fields::default()),
            [b'{', ..] => serde_json::from_slice(payload).ok(),
            _ => Fields::form(payload),
        }
    }

    fn form(payload: &'j [u8]) -> Option<Fields<'j>> {
        let mut fields = Fields::default();
        for Part { field, content } in multipart::parts(payload)? {
            let Some(name) = field else {
                fields.files.push(&payload[content]);
                continue;
            };
            let text = str::from_utf8(&payload[content]).unwrap_or_default();
            match name {
                "model" if fields.form_model.is_some() => return None,
                "model" => fields.form_model = Some(text),
                "n" => fields.n = fields.n.max(Some(text.parse().ok()?)),
                "seconds" => fields.seconds = Lazy(text),
                "prompt" => fields.prompt = Lazy(text),
                _ => {}
            }
        }
        Some(fields)
    }

    pub fn model(&self) -> Option<String> {
        self.form_model.map(str::to_owned).or_else(|| self.model.get())
    }

    pub fn output_limit(&self) -> Option<u64> {
        self.max_tokens.max(self.max_completion_tokens).max(self.max_output_tokens)
    }

    /// How many outputs are generated. A list of numbers is one prompt, given as tokens.
    pub fn choices(&self) -> u64 {
        let is_list = self.prompt.0.strip_prefix('[').is_some_and(|rest| rest.trim_start().starts_with(['"', '[']));
        let prompts = if is_list { self.prompt.get::<Vec<IgnoredAny>>().len().max(1) } else { 1 };
        self.n.max(self.best_of).unwrap_or(1).max(1).saturating_mul(prompts as u64)
    }

    /// The bodies of the requests in a message batch.
    pub fn batch(&self) -> impl Iterator<Item = &'j [u8]> {
        self.requests.get::<Vec<Lazy<'j>>>().into_iter().map(|request| request.get::<Item<'j>>().params.0.as_bytes())
    }

    /// Whether the vendor adds input that it has stored, or that it extracts from a document.
    pub fn has_unseen_input(&self, payload: &[u8]) -> bool {
        // Inside a JSON string the closing quote would be escaped, so text does not match.
        let references = ["\"file_id\"", "\"input_file\"", "\"file_data\"", "\"document\"", "\"item_reference\""];
        [self.previous_response_id, self.conversation, self.thread].iter().any(|field| field.is_set())
            || self.prompt.0.starts_with('{')
            || references.iter().any(|name| contains(payload, name))
    }

    /// Whether the request lets a background response take hours, in return for a discount.
    pub fn has_completion_window(&self) -> bool {
        !["", "soonest"].contains(&self.background_options.get::<Object<'_>>().word("completion_window"))
    }

    /// Whether an option or the model's name asks for a web search.
    fn searches_without_tool(&self) -> bool {
        self.web_search_options.is_set()
            || self.enable_search.get()
            || self.plugins.get::<Vec<Object<'_>>>().iter().any(|plugin| plugin.word("id") == "web")
            || self.model().is_some_and(|model| SEARCH_MODELS.iter().any(|part| model.contains(part)))
    }

    pub fn hosted(&self) -> Hosted {
        let searches_without_tool = self.searches_without_tool();
        let searches = u64::from(searches_without_tool);
        let is_used = searches > 0 || self.fallbacks.is_set() || self.mcp_servers.is_set();
        let mut hosted = Hosted { is_used, searches, searches_without_tool, ..Hosted::default() };
        for tool in self.tools.get::<Vec<Lazy<'_>>>().into_iter().map(Lazy::get::<Item<'_>>) {
            // A router puts its name before its own tools, as in `openrouter:web_search`.
            let name = tool.r#type.split_once(':').map_or(tool.r#type, |(_, name)| name);
            let is_any = |kinds: &[&str]| kinds.iter().any(|kind| name.starts_with(kind));
            hosted.has_other_fees |= is_any(&["file_search", "code_", "image_generation"]);
            hosted.generates_images |= is_any(&["image_generation"]);
            hosted.is_used |= hosted.has_other_fees || is_any(&["web_", "mcp", "advisor", "tool_search"]);
            if name.starts_with("web_search") {
                let uses = tool.max_uses.or(self.max_tool_calls.get());
                hosted.has_unlimited_searches |= uses.is_none();
                hosted.searches = hosted.searches.saturating_add(uses.unwrap_or(1));
            }
        }
        hosted
    }

    /// The length in the payload of each image in the conversation.
    pub fn image_lengths(&self) -> Vec<u64> {
        let mut lengths = Vec::new();
        for list in [self.messages, self.input] {
            find_images(list, IMAGE_DEPTH, &mut lengths);
        }
        lengths
    }

    /// The longest that the uploaded audio can be, in seconds. Only a WAV file states its bit rate.
    pub fn audio_seconds(&self) -> u64 {
        let seconds = |file: &&[u8]| {
            let is_wav = file.starts_with(b"RIFF") && file.get(8..16) == Some(b"WAVEfmt ");
            let rate = file.get(28..).and_then(<[u8]>::first_chunk).filter(|_| is_wav);
            (file.len() as u64)
                .div_ceil(rate.map_or(0, |rate| u64::from(u32::from_le_bytes(*rate))).max(AUDIO_BYTES_MIN))
        };
        self.files.iter().map(seconds).sum()
    }

    /// The payload from which these fields were read, with `include_usage` switched on; `None` if it needs no change.
    pub fn asking_for_usage(&self, payload: &[u8]) -> Option<Vec<u8>> {
        let old = self.stream_options.0;
        if old.is_empty() {
            let fields = payload.trim_ascii_end().strip_suffix(b"}")?;
            return Some([fields, br#","stream_options":{"include_usage":true}}"#].concat());
        }
        let mut options = serde_json::from_str::<Option<BTreeMap<String, &RawValue>>>(old).ok()?.unwrap_or_default();
        if options.insert("include_usage".to_owned(), RawValue::TRUE).is_some_and(|before| before.get() == "true") {
            return None;
        }
        let start = old.as_ptr().addr() - payload.as_ptr().addr();
        Some([&payload[..start], &serde_json::to_vec(&options).ok()?, &payload[start + old.len()..]].concat())
    }
}

fn find_images(list: Lazy<'_>, depth: usize, lengths: &mut Vec<u64>) {
    let has_image = |it: &Lazy<'_>| ["image\"", "\"image_url\""].iter().any(|name| contains(it.0.as_bytes(), name));
    if depth == 0 || !has_image(&list) {
        return;
    }
    let items = if list.0.starts_with('{') { vec![list] } else { list.get() };
    for raw in items.into_iter().filter(has_image) {
        let item: Item<'_> = raw.get();
        match item.r#type {
            "image" | "image_url" | "input_image" | "computer_screenshot" => lengths.push(raw.0.len() as u64),
            _ => find_images(item.content, depth - 1, lengths),
        }
    }
}
