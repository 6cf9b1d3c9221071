//! A fast path for a `#commit` that has exactly the protocol's fields, in canonical form.
//!
//! Nearly all events are like that, and each is decoded several times on its way to the archive. Anything else is left to the
//! general decoder, which also words the errors.

use crate::wire::cbor::Reader;
use crate::wire::cid::CidRef;
use crate::wire::frame::{Action, CommitEvent, NoBlobs, OPS_MAX, RecordOp};

pub(super) fn read(message: &[u8]) -> Option<CommitEvent<'_>> {
    let mut reader = Reader::new(message);
    reader.expect(b"\xa2\x61t\x67#commit\x62op\x01\xac\x63ops")?;
    let mut ops = Vec::new();
    for _ in 0..reader.array().filter(|count| *count <= OPS_MAX as u64)? {
        ops.push(read_op(&mut reader)?);
    }
    reader.expect(b"\x63rev")?;
    let rev = reader.text()?;
    reader.expect(b"\x63seq")?;
    let seq = reader.unsigned()?;
    reader.expect(b"\x64repo")?;
    let repo = reader.text()?;
    reader.expect(b"\x64time")?;
    let time = reader.text()?;
    reader.expect(b"\x65blobs\x80\x65since")?;
    let since = Some(reader.text()?);
    reader.expect(b"\x66blocks")?;
    let blocks = reader.bytes()?;
    reader.expect(b"\x66commit")?;
    let commit = reader.link()?.get();
    reader.expect(b"\x66rebase\xf4\x66tooBig\xf4\x68prevData")?;
    let prev_data = Some(reader.link()?.get());
    let too_big = false;
    let rebase = false;
    let blobs = NoBlobs;
    let event = CommitEvent { seq, repo, rev, since, commit, blocks, ops, prev_data, time, too_big, rebase, blobs };
    reader.rest().is_empty().then_some(event)
}

fn read_op<'a>(reader: &mut Reader<'a>) -> Option<RecordOp<'a>> {
    let has_prev = reader.rest().starts_with(b"\xa4");
    reader.expect(if has_prev { b"\xa4\x63cid" } else { b"\xa3\x63cid" })?;
    let cid = reader.link_or_null()?.map(CidRef::get);
    reader.expect(b"\x64path")?;
    let path = reader.text()?;
    let mut prev = None;
    if has_prev {
        reader.expect(b"\x64prev")?;
        prev = Some(reader.link()?.get());
    }
    reader.expect(b"\x66action")?;
    let action = match reader.text()? {
        "create" => Action::Create,
        "update" => Action::Update,
        "delete" => Action::Delete,
        _ => return None,
    };
    Some(RecordOp { action, path, cid, prev })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::{Cid, Frame};

    #[test]
    fn it_agrees_with_the_general_decoder_whichever_byte_is_changed() {
        let [commit, before, new, old] = [1, 2, 3, 4].map(|byte| Cid::of_cbor(&[byte]));
        let ops = vec![
            RecordOp { action: Action::Create, path: "a", cid: Some(new), prev: None },
            RecordOp { action: Action::Update, path: "b", cid: Some(new), prev: Some(old) },
            RecordOp { action: Action::Delete, path: "c", cid: None, prev: Some(old) },
        ];
        let event = CommitEvent {
            seq: 300,
            repo: "d",
            rev: "r",
            since: Some("s"),
            commit,
            blocks: b"x",
            ops,
            prev_data: Some(before),
            time: "t",
            too_big: false,
            rebase: false,
            blobs: NoBlobs,
        };
        let message = Frame::Commit(event.clone()).encode();
        assert_eq!(read(&message), Some(event));
        for at in 0..message.len() {
            assert_eq!(read(&message[..at]), None);
            let mut changed = message.clone();
            for byte in 0..=u8::MAX {
                changed[at] = byte;
                if let Some(event) = read(&changed) {
                    assert_eq!(Frame::decode_any(&changed), Ok(Frame::Commit(event)));
                }
            }
        }
    }
}
