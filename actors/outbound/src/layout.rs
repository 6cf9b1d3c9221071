//! Finds the parts of a reply's JSON that need special care when values are restored.

use super::placeholder::beginnings;
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::ops::Range;

/// The interfaces have no such part below this depth. Each level parses its text again.
const DEPTH: usize = 12;
/// The fields whose values clients join from event to event.
pub(super) const STREAMED: [&str; 15] = [
    "content",
    "text",
    "delta",
    "arguments",
    "partial_json",
    "input",
    "thinking",
    "reasoning",
    "reasoning_content",
    "reasoning_text",
    "summary",
    "refusal",
    "transcript",
    "stdout",
    "stderr",
];
/// The fields that tell apart choices, blocks and tool calls, outermost first.
const INDEXES: [&str; 4] = ["index", "output_index", "content_index", "command_index"];
/// The types of blocks that clients must send back unchanged.
const SIGNED: [&str; 5] = ["thinking", "thinking_delta", "redacted_thinking", "compaction", "compaction_delta"];
/// The last words of the types of events that end a block, or the reply.
const ENDINGS: [&str; 6] = ["stop", "done", "completed", "incomplete", "failed", "error"];

/// Identifies a text that is streamed in pieces.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Channel {
    pub(super) indexes: Vec<u64>,
    /// A hash of the names of the enclosing fields. Some services repeat a field under another parent.
    parents: u64,
    field: &'static str,
}

impl Channel {
    /// Whether this text has ended, given the channels that the latest event of a chat has continued.
    pub(super) fn is_ended_by(&self, continued: &[Channel]) -> bool {
        // Tool calls have a second index, and may be interleaved.
        let is_tool_call = self.indexes.len() > 1 && matches!(self.field, "arguments" | "input");
        let is_same_choice =
            |other: &Channel| !self.indexes.is_empty() && other.indexes.first() == self.indexes.first();
        !is_tool_call && !continued.contains(self) && continued.iter().any(is_same_choice)
    }
}

#[derive(Debug)]
pub(super) enum Part {
    /// It must keep its bytes.
    Signed(Range<usize>),
    /// The inside of a string. `escapes` is 2 if the string contains JSON, and 1 otherwise.
    Text { span: Range<usize>, escapes: usize, channel: Option<Channel> },
    /// The channels whose indexes begin with these have ended.
    End(Vec<u64>),
    /// A chat choice continues this field. Those of its fields that the same event leaves out have ended.
    Continues(Channel),
}

/// The context that a value inherits from its enclosing objects.
#[derive(Clone, Default)]
struct Scope {
    indexes: Vec<u64>,
    parents: u64,
    depth: usize,
    is_streamed: bool,
    is_choice: bool,
    is_batch: bool,
}

/// Reads one event, or a whole reply.
pub(super) struct Layout<'l> {
    /// The text to which ranges refer.
    pub(super) line: &'l [u8],
    pub(super) is_event: bool,
    /// Whether the model's text is JSON.
    pub(super) is_structured: bool,
}

impl Layout<'_> {
    /// Reports each part; none if the line is not JSON.
    pub(super) fn parts(&self, found: &mut dyn FnMut(Part)) {
        match str::from_utf8(self.line.trim_prefix(b"data:").trim_ascii()) {
            Ok("[DONE]") => found(Part::End(Vec::new())),
            Ok(json) => self.walk(json, Scope::default(), found),
            Err(_) => {}
        }
    }

    fn walk(&self, json: &str, mut scope: Scope, found: &mut dyn FnMut(Part)) {
        scope.depth += 1;
        let is_whole = !self.is_event || (scope.depth > 1 && !scope.is_streamed);
        if is_whole && beginnings(json.as_bytes()).next().is_none() {
            return;
        }
        match json.as_bytes().first().filter(|_| scope.depth <= DEPTH) {
            Some(b'[') => {
                let items: Vec<&RawValue> = serde_json::from_str(json).unwrap_or_default();
                for item in items {
                    self.walk(item.get(), scope.clone(), found);
                }
            }
            Some(b'{') => self.object(json, scope, found),
            _ => {}
        }
    }

    fn object(&self, json: &str, mut scope: Scope, found: &mut dyn FnMut(Part)) {
        let fields: BTreeMap<String, &RawValue> = serde_json::from_str(json).unwrap_or_default();
        let string = |name: &str| fields.get(name)?.get().strip_circumfix('"', '"');
        let kind = string("type").unwrap_or_default();
        if SIGNED.contains(&kind) {
            return found(Part::Signed(self.span(json)));
        }
        scope.indexes.extend(INDEXES.iter().filter_map(|name| fields.get(*name)?.get().parse::<u64>().ok()));
        scope.is_batch |= scope.depth == 1 && fields.contains_key("custom_id");
        // Typed events stream only their `delta`; their other fields are whole.
        scope.is_streamed |= scope.depth == 1 && kind.is_empty();
        for (name, value) in &fields {
            let is_streamed = scope.is_streamed || name == "delta";
            if let Some(text) = string(name).filter(|text| !text.is_empty())
                && let Some(field) = STREAMED.into_iter().find(|field| field == name)
            {
                let channel = (self.is_event && is_streamed && !scope.is_batch).then(|| Channel {
                    indexes: scope.indexes.clone(),
                    parents: scope.parents,
                    field,
                });
                if scope.is_choice
                    && let Some(channel) = &channel
                {
                    found(Part::Continues(channel.clone()));
                }
                // The requests of a batch are not at hand, so only the text shows that it is structured output.
                let is_json = self.contains_json(kind, field) || (scope.is_batch && contains_object(value));
                let escapes = 1 + usize::from(is_json);
                found(Part::Text { span: self.span(text), escapes, channel });
            // In a tool's input, the names of fields are the user's and mean nothing here.
            } else if value.get().starts_with(['{', '[']) && !matches!(&**name, "input" | "arguments" | "metadata") {
                let is_choice = scope.is_choice || name == "choices";
                let parents = xxhash_rust::xxh3::xxh3_64_with_seed(name.as_bytes(), scope.parents);
                self.walk(value.get(), Scope { parents, is_streamed, is_choice, ..scope.clone() }, found);
            }
        }
        let is_ending = scope.depth == 1 && ENDINGS.iter().any(|word| kind.ends_with(word));
        if is_ending || string("finish_reason").is_some_and(|reason| !reason.is_empty()) {
            found(Part::End(scope.indexes));
        }
    }

    fn contains_json(&self, kind: &str, field: &str) -> bool {
        match field {
            "arguments" | "partial_json" => true,
            "delta" => kind.ends_with("arguments.delta") || (self.is_structured && kind.ends_with("output_text.delta")),
            "content" | "text" => self.is_structured,
            _ => false,
        }
    }

    /// Where a slice of the line is.
    fn span(&self, slice: &str) -> Range<usize> {
        let start = slice.as_ptr().addr() - self.line.as_ptr().addr();
        start..start + slice.len()
    }
}

/// Whether a piece of JSON names a signed block.
pub(super) fn may_be_signed(piece: &[u8]) -> bool {
    SIGNED.iter().any(|kind| memchr::memmem::find(piece, format!("\"{kind}\"").as_bytes()).is_some())
}

/// Whether a string contains a JSON object.
fn contains_object(string: &RawValue) -> bool {
    let text: String = serde_json::from_str(string.get()).unwrap_or_default();
    serde_json::from_str::<BTreeMap<String, &RawValue>>(&text).is_ok()
}

/// Whether a request asks for structured output, in any of the three interfaces.
pub fn asks_for_json(payload: &[u8]) -> bool {
    const FORMATS: [&str; 4] =
        ["response_format.type", "text.format.type", "output_config.format.type", "output_format.type"];
    fn fields(json: &[u8]) -> BTreeMap<String, &RawValue> {
        serde_json::from_slice(json).unwrap_or_default()
    }
    if memchr::memmem::find(payload, b"\"json_").is_none() {
        return false;
    }
    let request = fields(payload);
    let read = |path: &str| {
        let (first, rest) = path.split_once('.')?;
        rest.split('.').try_fold(*request.get(first)?, |object, name| fields(object.get().as_bytes()).remove(name))
    };
    FORMATS.into_iter().filter_map(read).any(|kind| kind.get().starts_with("\"json_"))
}
