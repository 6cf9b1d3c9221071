//! Classifies the fields of Chat Completions, Responses and Messages. The source is the request types of the vendors'
//! Python packages, `openai` 3.75 and `anthropic` 2.25.
//!
//! A field is identified by its path from the root and the `type` beside it, never by its name alone. Tool inputs,
//! schemas and metadata are on no such path, so everything in them is text.

/// How a string is treated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// Text, or a data URL.
    Text,
    /// Readable text that a signature covers.
    Signed,
    /// The same without a signature. Its placeholders were not restored, because a stream sends the signature last.
    Unrestored,
    /// A signature or ciphertext.
    Token,
    /// A file in base64.
    File,
    /// A key that is meant for the service.
    Credential,
    /// A header for a third party, which may be such a key.
    Header,
    /// JSON in a string.
    Arguments,
}

/// The role of an object in a request. Items of a list have the place of the list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    Root,
    BatchEntry,
    Request,
    Message,
    /// A content block of a message, at this level of nesting.
    Block(u8),
    ChatAudio,
    ChatFile,
    ChatImage,
    /// An input item of Responses.
    Item,
    /// A content part of an item.
    Part,
    Prompt,
    Variables,
    Tool,
    Mask,
    Headers,
    DomainSecret,
    Server,
    Resumption,
    /// An item of OpenRouter's `reasoning_details`.
    Reasoning,
    /// Outside the vendors' schemas, or without opaque fields.
    Other,
}

/// The deepest block: the source of an image in a document in the result of a fetch.
const BLOCK_DEPTH: u8 = 5;

/// The fields of an object that decide the class of the others.
#[derive(Debug, Default)]
pub struct Tag {
    /// The value of `type`.
    pub kind: String,
    /// Whether it has a `signature` that is not empty.
    pub is_signed: bool,
    /// The value of `name` or `key`, which says what the object's `value` is.
    pub name: String,
}

impl Place {
    /// The place of the objects in a field.
    pub fn child(self, field: &str) -> Place {
        match (self, field) {
            (Self::Root, "requests") => Self::BatchEntry,
            (Self::Root, "body") | (Self::BatchEntry, "params") => Self::Request,
            (Self::Root | Self::Request, _) => match field {
                "messages" => Self::Message,
                "system" => Self::Block(1),
                "input" | "items" => Self::Item,
                "prompt" => Self::Prompt,
                "tools" => Self::Tool,
                "mcp_servers" => Self::Server,
                "resumption" | "fallback_credit_token" => Self::Resumption,
                _ => Self::Other,
            },
            (Self::Message, "content" | "thinking_blocks") => Self::Block(0),
            (Self::Message, "reasoning_details") => Self::Reasoning,
            (Self::Server, "headers") => Self::Headers,
            (Self::Block(0), "input_audio") => Self::ChatAudio,
            (Self::Block(0), "file") => Self::ChatFile,
            (Self::Block(0), "image_url") => Self::ChatImage,
            (Self::Block(level @ ..BLOCK_DEPTH), "content" | "source" | "citations") => Self::Block(level + 1),
            (Self::Item, "content" | "output") | (Self::Variables, _) => Self::Part,
            (Self::Prompt, "variables") => Self::Variables,
            (Self::Item, "tools") => Self::Tool,
            (Self::Tool, _) => match field {
                "add" | "replace" | "definition" | "container" | "environment" | "network_policy" | "skills" => self,
                "source" => Self::Part,
                "input_image_mask" => Self::Mask,
                "headers" => Self::Headers,
                "domain_secrets" => Self::DomainSecret,
                _ => Self::Other,
            },
            _ => Self::Other,
        }
    }

    /// The class of a string field. Reading the tag takes a pass over the object, so it is done only on demand.
    pub fn class<'t>(self, field: &str, tag: impl Fn() -> &'t Tag) -> Class {
        let is = |kind: &str| tag().kind == kind;
        match (self, field) {
            (Self::Block(0), "thinking") if is("thinking") && tag().is_signed => Class::Signed,
            (Self::Block(0), "content") if is("compaction") && tag().is_signed => Class::Signed,
            (Self::Block(0), "thinking" | "content") if is("thinking") || is("compaction") => Class::Unrestored,
            (Self::Block(0), "signature") if is("thinking") || is("compaction") => Class::Token,
            (Self::Block(0), "data") if is("redacted_thinking") => Class::Token,
            (Self::Block(0), "encrypted_content") if is("compaction") => Class::Token,
            (Self::Block(1), "encrypted_content") if is("web_search_result") => Class::Token,
            (Self::Block(1), "encrypted_content") if is("advisor_redacted_result") => Class::Token,
            (Self::Block(1), "encrypted_stdout") if is("encrypted_code_execution_result") => Class::Token,
            (Self::Block(1..), "encrypted_index") if is("web_search_result_location") => Class::Token,
            (Self::Item, "encrypted_content") if is("reasoning") || is("compaction") => Class::Token,
            (Self::Item, "fingerprint") if is("program") => Class::Token,
            (Self::Part, "encrypted_content") if is("encrypted_content") => Class::Token,
            (Self::Root | Self::Request, "fallback_credit_token" | "encrypted_edit_state") => Class::Token,
            (Self::Resumption, "token") => Class::Token,
            (Self::Reasoning, "data") if is("reasoning.encrypted") => Class::Token,

            (Self::Block(1..) | Self::Part, "data") if is("base64") => Class::File,
            (Self::Item, "result") if is("image_generation_call") => Class::File,
            (Self::Part, "file_data") if is("input_file") => Class::File,
            (Self::ChatAudio, "data") | (Self::ChatFile, "file_data") => Class::File,
            (Self::ChatImage, "url") | (Self::Mask, "image_url") => Class::File,

            (Self::Tool, "authorization") | (Self::Server, "authorization_token") => Class::Credential,
            (Self::DomainSecret, "value") => Class::Credential,
            (Self::Headers, _) => Class::Header,

            // The name is enough here, because this class exempts nothing from inspection.
            (_, "arguments") => Class::Arguments,
            _ => Class::Text,
        }
    }
}
