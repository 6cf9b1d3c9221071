//! How much smaller the archive makes a stream, beside other ways to store the same bytes.
//!
//! ```sh
//! cat *.txt | cargo run --release -p stormproof-archive --example reduction
//! ```
//!
//! Standard input is any English text, some megabytes of it. [`network`] makes a stream from it. Everything that the
//! archive has compressed is decompressed again and compared.

use archive::segment::index::Index;
use archive::segment::{Builder, Config, Dictionary, Message, Sealed, Unpacker};
use atproto::wire::{Blocks, Frame};
use network::Dice;
use std::collections::BTreeSet;
use std::io::{self, Read};
use zstd::bulk::Compressor;
use zstd::zstd_safe::CParameter;

mod egress;
mod network;

/// How many accounts are active in the window.
const ACCOUNTS: u64 = 100_000;
/// How long a dictionary may be.
const DICTIONARY_BYTES: usize = 112 << 10;
/// Random bytes that are added to each message for the second table.
const NOISE_BYTES: usize = 100;
/// How many events Jetstream's archive compresses together.
const COLUMN_EVENTS: usize = 4_096;
/// What each `#commit` starts with.
const HEADER: &[u8] = b"\xa2\x61t\x67#commit\x62op\x01";

fn main() -> io::Result<()> {
    let mut text = Vec::new();
    io::stdin().read_to_end(&mut text)?;
    let Some(events) = network::events(ACCOUNTS, &mut sentences(&String::from_utf8_lossy(&text)).into_iter()) else {
        println!("There are not enough different sentences on standard input.");
        return Ok(());
    };
    let messages: Vec<Message> =
        (1..).zip(events).map(|(seq, (time_us, bytes))| Message { seq, time_us, bytes }).collect();
    println!("{} messages of {ACCOUNTS} accounts, {:.0} bytes on average", messages.len(), mean(&messages));
    for level in [3, 9] {
        println!("\n## zstd level {level}\n");
        compare(&messages, level)?;
        let columns = columns(&messages, Compressor::new(level)?)? / messages.len();
        println!("\nThe records alone, without proofs and signatures, in columns: {columns} bytes a message.");
    }
    println!("\n## zstd level 3, with {NOISE_BYTES} random bytes in each message\n");
    let mut dice = Dice::new(u64::MAX);
    let noisy: Vec<Message> =
        messages.into_iter().map(|message| Message { bytes: noisy(&message.bytes, &mut dice), ..message }).collect();
    println!("At most {:.1} % are possible.\n", 100.0 - 100.0 * NOISE_BYTES as f64 / mean(&noisy));
    compare(&noisy, 3)
}

/// Sentences that are long enough to be said, each once.
fn sentences(text: &str) -> BTreeSet<String> {
    let sentences = text.split(['\n', '.', '!', '?']).map(|line| line.trim_matches(|c: char| !c.is_alphanumeric()));
    let is_said = |line: &&str| (25..200).contains(&line.len()) && line.split(' ').count() > 4;
    sentences.filter(is_said).map(|line| format!("{line}.")).collect()
}

/// Prints a table of all ways to store these messages.
fn compare(messages: &[Message], level: i32) -> io::Result<()> {
    let config = Config { compression_level: level as u32, ..Config::default() };
    let mut builder = Builder::new(config, 1, 0);
    for message in messages {
        builder.add(message.clone()).map_err(io::Error::other)?;
    }
    let dictionary = Dictionary::train(&builder.samples(100 * DICTIONARY_BYTES), DICTIONARY_BYTES);
    let plain = || Compressor::new(level);
    let trained = Compressor::with_dictionary(level, dictionary.as_ref().map_or(&[], Dictionary::bytes));
    let mut long = plain()?;
    long.set_parameter(CParameter::EnableLongDistanceMatching(true))?;
    long.set_parameter(CParameter::WindowLog(27))?;
    let row = |name: &str, len: usize| {
        let (total, count) = (mean(messages) * messages.len() as f64, messages.len() as f64);
        println!("| {name} | {:.1} % | {:.0} |", 100.0 - 100.0 * len as f64 / total, len as f64 / count);
    };
    println!("| stored | smaller by | bytes a message |\n|---|---|---|");
    row("each message alone", blocks(messages, 1, plain()?)?);
    row("each message alone, with a trained dictionary", blocks(messages, 1, trained?)?);
    row("order of arrival, blocks of 128 KiB", blocks(messages, 128 << 10, plain()?)?);
    row("order of arrival, blocks of 1 MiB", blocks(messages, 1 << 20, plain()?)?);
    row("order of arrival, one block", blocks(messages, usize::MAX, plain()?)?);
    row("order of arrival, one block, window of 128 MiB", blocks(messages, usize::MAX, long)?);
    let standard = Dictionary::standard(DICTIONARY_BYTES);
    for (name, dictionary) in [("", None), (", with a dictionary", standard.as_ref())] {
        let sealed = builder.seal(dictionary).ok_or(io::ErrorKind::InvalidInput)?;
        let data = sealed.shards.iter().map(|[data, _]| data.len()).sum();
        row(&format!("**clusters by account{name}**"), data);
        let more = dictionary.map_or(0, |dictionary| dictionary.bytes().len());
        row(&format!("**the same with index, proofs and manifest{name}**"), sealed.disk_bytes() + more);
        if dictionary.is_some() {
            by_volume(&sealed, messages, &Unpacker::new(dictionary));
            egress::measure(&sealed).map_err(io::Error::other)?;
        }
    }
    Ok(())
}

/// The compressed length of all messages, in blocks of at least `len` bytes.
fn blocks(messages: &[Message], len: usize, mut compressor: Compressor<'_>) -> io::Result<usize> {
    let (mut block, mut total) = (Vec::new(), 0);
    for message in messages {
        block.extend_from_slice(&message.bytes);
        if block.len() >= len {
            total += compressor.compress(&block)?.len();
            block.clear();
        }
    }
    Ok(total + if block.is_empty() { 0 } else { compressor.compress(&block)?.len() })
}

/// The compressed length of the records alone, the same fields of many events together.
fn columns(messages: &[Message], mut compressor: Compressor<'_>) -> io::Result<usize> {
    let mut total = 0;
    for messages in messages.chunks(COLUMN_EVENTS) {
        let mut columns = [const { Vec::new() }; 6];
        for Message { seq, time_us, bytes } in messages {
            let Ok(Frame::Commit(event)) = Frame::decode(bytes) else { continue };
            let blocks = Blocks::read(event.blocks).map_err(io::Error::other)?;
            let record = event.ops.first().and_then(|op| Some((op.path, blocks.get(&op.cid?)?)));
            let (path, record) = record.ok_or(io::ErrorKind::InvalidData)?;
            let fields = [
                &seq.to_le_bytes(),
                &time_us.to_le_bytes(),
                event.repo.as_bytes(),
                path.as_bytes(),
                event.rev.as_bytes(),
                record,
            ];
            for (column, field) in columns.iter_mut().zip(fields) {
                column.extend_from_slice(field);
            }
        }
        total += compressor.compress(&columns.concat())?.len();
    }
    Ok(total)
}

/// Decompresses and compares everything, and prints how much each tenth of the accounts gains.
fn by_volume(sealed: &Sealed, messages: &[Message], unpacker: &Unpacker) {
    let mut accounts = Vec::new();
    for [data, index] in &sealed.shards {
        let index = Index::read(index).expect("it was just written");
        for cluster in &index.clusters {
            let record = index.records(cluster)[0];
            let packed = &data[record.bin_off as usize..][..record.c_len as usize];
            let unpacked = unpacker.unpack(packed).expect("it was just compressed");
            assert!(
                unpacked.iter().all(|message| *message == messages[message.seq as usize - 1]),
                "all bytes come back"
            );
            accounts.push((unpacked.len(), unpacked.iter().map(|message| message.bytes.len()).sum(), packed.len()));
        }
    }
    let count: usize = accounts.iter().map(|(count, ..)| count).sum();
    assert_eq!(count, messages.len(), "all messages come back");
    accounts.sort_unstable();
    println!("\n| accounts, by their number of messages | messages each | smaller by |\n|---|---|---|");
    for percent in [0, 50, 60, 70, 80, 90, 99, 100].windows(2) {
        let part = &accounts[accounts.len() * percent[0] / 100..accounts.len() * percent[1] / 100];
        let [count, plain, packed] = part
            .iter()
            .fold([0, 0, 0], |sum, (count, plain, packed)| [sum[0] + count, sum[1] + plain, sum[2] + packed]);
        let (each, reduction) = (count as f64 / part.len() as f64, 100.0 - 100.0 * packed as f64 / plain as f64);
        println!("| {} to {} % | {each:.1} | {reduction:.1} % |", percent[0], percent[1]);
    }
}

/// The message with a field of random bytes, which consumers ignore.
fn noisy(message: &[u8], dice: &mut Dice) -> Vec<u8> {
    // The body is a map, and follows the header. Canonical order puts the longest name last.
    let body = HEADER.len();
    let noise = dice.bytes::<NOISE_BYTES>();
    [HEADER, &[message[body] + 1], &message[body + 1..], b"\x69signature\x58", &[NOISE_BYTES as u8], &noise].concat()
}

fn mean(messages: &[Message]) -> f64 {
    messages.iter().map(|message| message.bytes.len()).sum::<usize>() as f64 / messages.len() as f64
}
