//! The read-only commands.

use super::{Common, Get, Outcome, Scan};
use crate::archive::real::folder::{Error, Folder};
use archive::rules;
use archive::segment::{Message, Subject};
use archive::store::BackfillProgress;
use atproto::wire::{Blocks, Frame};
use ipld_core::ipld::Ipld;
use serde_json::{Value, json};
use std::io::Write;
use textio::output;

pub(super) fn get(args: &Get) -> Result<Outcome, Error> {
    let mut folder = args.common.open()?;
    let found = folder.record(&args.did, &args.path)?;
    let doubts = found.as_ref().map(|(_, doubts)| *doubts);
    let mut outcome = match found.and_then(|(message, _)| record(&message, &args.path)) {
        Some((cid, record)) => Outcome::of(format!("{cid}\n{record:#}"), json!({ "cid": cid, "record": record }))?,
        None => {
            let text = format!("{} has no record {}", args.did, args.path);
            Outcome { text, json: json!({ "cid": null }), found: false }
        }
    };
    let mut warn = |key: &str, warning: &str| {
        outcome.json[key] = true.into();
        if !args.common.json {
            eprintln!("warning: {warning}");
        }
    };
    if folder.awaits_repair(&args.did)? {
        warn("out_of_step", &format!("{} awaits repair, so this may be out of date", args.did));
    } else if doubts.is_some_and(|doubts| doubts.precedes_gap) {
        warn("out_of_step", "later events are missing, so this may be out of date or deleted");
    }
    if doubts.is_some_and(|doubts| doubts.is_unverified) {
        warn("unverified", "this record is unverified: it was ingested without --directory");
    }
    Ok(outcome)
}

/// The identifier and the contents of a record in a commit.
fn record(message: &[u8], path: &str) -> Option<(String, Value)> {
    let frame = Frame::decode(message).ok()?;
    let (_, cid) = rules::records(&frame).into_iter().find(|(it, _)| *it == path)?;
    let Frame::Commit(event) = frame else { return None };
    let block = Blocks::read(event.blocks).ok()?.get(&cid)?.to_vec();
    let record: Ipld = serde_ipld_dagcbor::from_slice(&block).ok()?;
    Some((cid.to_string(), to_json(&record)))
}

/// The protocol's JSON form of its data.
fn to_json(data: &Ipld) -> Value {
    match data {
        Ipld::Null => Value::Null,
        Ipld::Bool(it) => json!(it),
        Ipld::Integer(it) => i64::try_from(*it).map_or_else(|_| json!(it.to_string()), |it| json!(it)),
        Ipld::Float(it) => json!(it),
        Ipld::String(it) => json!(it),
        Ipld::Bytes(it) => json!({ "$bytes": data_encoding::BASE64_NOPAD.encode(it) }),
        Ipld::List(items) => items.iter().map(to_json).collect(),
        Ipld::Map(fields) => fields.iter().map(|(name, value)| (name.clone(), to_json(value))).collect(),
        Ipld::Link(it) => json!({ "$link": it.to_string() }),
    }
}

pub(super) fn scan(args: &Scan) -> Result<Outcome, Error> {
    let mut folder = args.common.open()?;
    let mut left = args.limit.unwrap_or(usize::MAX);
    let mut out = output::Stdout;
    let warnings = warnings(&folder);
    if !warnings.is_empty() && !args.common.json {
        eprintln!("{}", warnings.trim_start());
    }
    let unverified = folder.store().unverified();
    folder.scan(args.from, args.did.as_deref(), &mut |message| {
        if left == 0 {
            return false;
        }
        left -= 1;
        let is_unverified = unverified.as_ref().is_some_and(|seqs| seqs.contains(&message.seq));
        // `main` reports an error, unless the reader has only closed the pipe.
        let printed = writeln!(out, "{}", line(message, is_unverified, args.common.json));
        left > 0 && printed.is_ok()
    })?;
    Outcome::of("", Value::Null)
}

fn line(Message { seq, time_us, bytes }: &Message, is_unverified: bool, as_json: bool) -> String {
    let frame = Frame::decode(bytes);
    let subject = Subject::of(bytes);
    let (Ok(frame), Ok(Subject { did, paths })) = (frame, subject) else { return format!("{seq}  unreadable") };
    let kind = match frame {
        Frame::Commit(_) => "commit",
        Frame::Sync(_) => "sync",
        Frame::Identity(_) => "identity",
        Frame::Account(_) => "account",
        Frame::Info(_) | Frame::Error(_) | Frame::Unknown(_) => "other",
    };
    if as_json {
        let paths: Vec<&str> = paths.into_iter().filter(|path| !path.is_empty()).collect();
        let mut json = json!({ "seq": seq, "time_us": time_us, "kind": kind, "did": did, "paths": paths });
        if is_unverified {
            json["unverified"] = true.into();
        }
        return json.to_string();
    }
    format!("{seq:>10}  {kind:<8}  {did}  {}", paths.join(" "))
}

/// Whether a file is a proof: four numbers, of which the last counts the hashes that follow, and then a message.
pub(super) fn is_proof(file: &[u8]) -> bool {
    let hashes = file.get(24..32).and_then(|bytes| u8::try_from(u64::from_le_bytes(bytes.try_into().ok()?)).ok());
    hashes.and_then(|count| file.get(32 + 32 * usize::from(count)..)).is_some_and(|rest| Frame::decode(rest).is_ok())
}

pub(super) fn stats(common: &Common) -> Result<Outcome, Error> {
    let mut folder = common.open()?;
    let stats = folder.stats()?;
    let saved = 100.0 - 100.0 * stats.disk_bytes as f64 / stats.message_bytes.max(1) as f64;
    let saved = if stats.segments == 0 { String::new() } else { format!(": {saved:.1} % less") };
    let lost = if stats.lost == 0 {
        String::new()
    } else {
        format!(", and {} that are damaged: `verify` names the file", stats.lost)
    };
    let text = format!(
        "segments  {}{lost}\nmessages  {}, and {} that are in no segment yet\nrecords   {}, of which {} are deleted\n\
         on disk   {} bytes for {} bytes of messages{saved}",
        stats.segments - stats.lost,
        stats.messages,
        stats.waiting,
        stats.records,
        stats.hidden,
        stats.disk_bytes,
        stats.message_bytes
    );
    let backfill = folder.backfill();
    let refused = folder.store().refused();
    let text = if refused == 0 { text } else { format!("{text}\nrefused   {refused} events") };
    let unverified = folder.store().unverified().map_or(0, |seqs| seqs.end() + 1 - seqs.start());
    Outcome::of(
        text + &progress(&backfill) + &warnings(&folder),
        json!({
            "cursor": stats.cursor, "segments": stats.segments, "damaged": stats.lost, "messages": stats.messages, "waiting": stats.waiting, "records": stats.records,
            "deleted": stats.hidden, "disk_bytes": stats.disk_bytes, "message_bytes": stats.message_bytes, "last_gap": folder.last_gap(),
            "out_of_step": folder.out_of_step().count(), "open_gap": folder.store().open_gap(),
            "refused": refused, "unverified": unverified,
            "backfill": { "cursor": backfill.cursor, "checked": backfill.checked, "waiting": backfill.waiting, "due": backfill.is_due },
        }),
    )
}

/// A further line of output while the backfill has work left.
fn progress(BackfillProgress { cursor, checked, waiting, is_due, .. }: &BackfillProgress) -> String {
    match cursor.as_deref().filter(|cursor| !cursor.is_empty()) {
        Some(cursor) => {
            format!("\nbackfill: {checked} accounts checked, up to {cursor}; {waiting} wait for their fetch")
        }
        None if *waiting > 0 => format!("\nbackfill: {waiting} accounts wait for their fetch"),
        None if *is_due || cursor.is_some() => {
            "\nbackfill: some accounts lack their earlier records, which a node fetches with `backfill = true`"
                .to_owned()
        }
        None => String::new(),
    }
}

/// Further lines of output if the archive may differ from the repositories.
pub(super) fn warnings(folder: &Folder) -> String {
    let mut text = String::new();
    let store = folder.store();
    let gap = store.open_gap();
    if gap > 0 {
        text += &format!(
            "\nwarning: events may be missing after message {gap}, and with them deletions of earlier records"
        );
    }
    if let Some(hole) = store.holes().next() {
        text += &format!("\nwarning: no input had the events {} to {}; ingest their capture", hole.start(), hole.end());
    }
    if let Some(seqs) = store.unverified() {
        text += &format!(
            "\nwarning: messages {} to {} are unverified, and have no proofs: they were ingested without --directory",
            seqs.start(),
            seqs.end()
        );
    }
    if let Some(did) = folder.out_of_step().next() {
        text += &format!("\nwarning: accounts that await repair: {}, such as {did}", folder.out_of_step().count());
    }
    text
}
