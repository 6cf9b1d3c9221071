//! Fills in the placeholders in the arguments, variables and files of a program.
//!
//! Only the tags of `Tag` mean anything, so the braces of JSON, TOML and most template languages stay text.

use std::collections::BTreeMap;

/// The most bytes of a text once it is filled in.
const FILLED_MAX: usize = 16 << 20;

/// What placeholders can say about a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Node {
    role: &'static str,
    index: usize,
    address: std::net::Ipv4Addr,
}

impl Node {
    /// The node with this index in its role.
    pub fn new(role: &'static str, index: usize, address: std::net::Ipv4Addr) -> Node {
        Node { role, index, address }
    }

    fn field(&self, name: &str) -> Result<String, String> {
        Ok(match name {
            "name" => format!("{}-{}", self.role, self.index),
            "index" => self.index.to_string(),
            "number" => (self.index + 1).to_string(),
            "address" => self.address.to_string(),
            _ => return Err(format!("a node has no `{name}`, but `name`, `index`, `number` and `address`")),
        })
    }
}

/// The text for the node `me`. An error says what is wrong with a placeholder.
pub fn fill(text: &str, me: &Node, nodes: &[Node]) -> Result<String, String> {
    let pieces = pieces(text);
    let mut filled = String::new();
    let mut rest = &pieces[..];
    while let Some((piece, after)) = rest.split_first() {
        rest = after;
        let Tag::List { role, has_me } = piece.tag else {
            append(&mut filled, &[*piece], me, None)?;
            continue;
        };
        if nodes.iter().all(|node| node.role != role) {
            return Err(format!("`{}` names no role of this scenario", piece.text));
        }
        let (body, after) = split(rest, Tag::End).ok_or_else(|| format!("`{}` has no `{{{{end}}}}`", piece.text))?;
        rest = after;
        let (item, separator) = split(body, Tag::Between).unwrap_or((body, &[Piece { text: ",", tag: Tag::Text }]));
        // An empty list must not hide a mistake.
        append(&mut String::new(), body, me, Some(me))?;
        for (nth, peer) in nodes.iter().filter(|node| node.role == role && (has_me || *node != me)).enumerate() {
            if nth > 0 {
                append(&mut filled, separator, me, Some(peer))?;
            }
            append(&mut filled, item, me, Some(peer))?;
        }
    }
    Ok(filled)
}

/// Fills in `{{step.NAME}}`, and leaves the other placeholders for [`fill`]. Only numbers are put in, so a shell cannot
/// take a value for code.
pub fn fill_step(text: &str, numbers: Option<&BTreeMap<String, u64>>) -> Result<String, String> {
    let fill = |Piece { text, tag }: Piece<'_>| match (tag, numbers) {
        (Tag::Step(_), None) => Err(format!("`{text}` is outside of `step`")),
        (Tag::Step(name), Some(numbers)) => {
            numbers.get(name).map(u64::to_string).ok_or_else(|| format!("a step has no `{name}`"))
        }
        _ => Ok(text.to_owned()),
    };
    pieces(text).into_iter().map(fill).collect()
}

/// Fills in `{{secret.NAME}}`, and leaves the other placeholders for [`fill`]. The braces in a value stay text.
pub fn fill_secrets(text: &str, values: &BTreeMap<String, String>) -> Result<String, String> {
    let mut filled = String::new();
    for Piece { text, tag } in pieces(text) {
        match tag {
            Tag::Secret(name) => {
                let value = values.get(name).ok_or_else(|| format!("the file `secrets` has no `{name}`"))?;
                filled += &value.replace("{{", "{{braces}}");
            }
            _ => filled += text,
        }
        check_size(&filled)?;
    }
    Ok(filled)
}

fn check_size(filled: &str) -> Result<(), String> {
    if filled.len() > FILLED_MAX {
        return Err(format!("a text has more than {} MiB once its placeholders are filled in", FILLED_MAX >> 20));
    }
    Ok(())
}

#[derive(Clone, Copy)]
struct Piece<'t> {
    /// As it is written.
    text: &'t str,
    tag: Tag<'t>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Tag<'t> {
    Text,
    /// `{{node.FIELD}}`
    Node(&'t str),
    /// `{{peer.FIELD}}`
    Peer(&'t str),
    /// `{{step.NAME}}`, which is text outside of shell commands.
    Step(&'t str),
    /// `{{secret.NAME}}`, which is text in a scenario without `secrets`.
    Secret(&'t str),
    /// `{{each ROLE}}` or `{{others ROLE}}`
    List {
        role: &'t str,
        has_me: bool,
    },
    /// `{{between}}`, which is text outside of a list.
    Between,
    /// `{{end}}`, likewise.
    End,
    /// `{{braces}}`, which stands for `{{`.
    Braces,
}

fn pieces(mut text: &str) -> Vec<Piece<'_>> {
    let mut pieces = Vec::new();
    while !text.is_empty() {
        let next = text.match_indices('{').find_map(|(at, _)| Some((at, placeholder(&text[at..])?)));
        let (at, piece) = next.unwrap_or((0, Piece { text, tag: Tag::Text }));
        pieces.extend([Piece { text: &text[..at], tag: Tag::Text }, piece]);
        text = &text[at + piece.text.len()..];
    }
    pieces
}

/// The placeholder with which `text` begins.
fn placeholder(text: &str) -> Option<Piece<'_>> {
    let inside = text.strip_prefix("{{")?;
    let (words, after) = inside.split_at(inside.find(['{', '}'])?);
    let after = after.strip_prefix("}}")?;
    let tag = match words.trim().split_once(['.', ' ']).unwrap_or((words.trim(), "")) {
        ("between", "") => Tag::Between,
        ("end", "") => Tag::End,
        ("braces", "") => Tag::Braces,
        (_, "") => return None,
        ("node", field) => Tag::Node(field),
        ("step", name) => Tag::Step(name),
        ("secret", name) => Tag::Secret(name),
        ("peer", field) => Tag::Peer(field),
        (word @ ("each" | "others"), role) => Tag::List { role: role.trim(), has_me: word == "each" },
        _ => return None,
    };
    Some(Piece { text: &text[..text.len() - after.len()], tag })
}

/// The pieces before and after the first one with this tag.
fn split<'p, 't>(pieces: &'p [Piece<'t>], tag: Tag<'t>) -> Option<(&'p [Piece<'t>], &'p [Piece<'t>])> {
    let at = pieces.iter().position(|piece| piece.tag == tag)?;
    Some((&pieces[..at], &pieces[at + 1..]))
}

fn append(filled: &mut String, pieces: &[Piece<'_>], me: &Node, peer: Option<&Node>) -> Result<(), String> {
    for Piece { text, tag } in pieces {
        match (tag, peer) {
            (Tag::Text | Tag::Step(_) | Tag::Secret(_) | Tag::Between | Tag::End, _) => filled.push_str(text),
            (Tag::Braces, _) => filled.push_str("{{"),
            (Tag::Node(field), _) => filled.push_str(&me.field(field)?),
            (Tag::Peer(field), Some(peer)) => filled.push_str(&peer.field(field)?),
            (Tag::Peer(_), None) => return Err(format!("`{text}` is outside of a list")),
            (Tag::List { .. }, _) => return Err(format!("`{text}` is inside another list")),
        }
        check_size(filled)?;
    }
    Ok(())
}
