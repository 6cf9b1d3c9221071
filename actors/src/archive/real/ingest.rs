//! Verifies captures of a stream, and adds them to a [`Folder`].
//!
//! A capture may repeat events, come late, or be from another relay. So each event is [compared](Novelty) with those of its
//! account, and skipped only if the archive has it.

use super::capture::{self, Capture};
use super::folder::{Error, Folder};
use archive::former_keys::FormerKeys;
use archive::rules;
use archive::segment::Subject;
use archive::store::{Novelty, event_number};
use archive::verifier::{KEYS_MAX, Reason, Resolution, Screened, Verdict, Verifier};
use atproto::wire::Frame;
use contract::{Blob, Wall};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::path::PathBuf;

/// A source of the accounts' keys.
pub trait Keys {
    /// Looks up accounts, and returns the results in their order.
    ///
    /// # Errors
    /// [`Error::Directory`] if it does not wait for the directory any longer.
    fn look_up(&mut self, dids: &[String]) -> Result<Vec<Resolution>, Error>;

    /// The same for their former keys. `None` stands for an account whose audit log cannot be had.
    fn look_up_former(&mut self, dids: &[String]) -> Vec<Option<FormerKeys>> {
        vec![None; dids.len()]
    }
}

/// What has become of the messages.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Messages that are stored.
    pub added: u64,
    /// Those of them whose numbers were not above all earlier ones.
    pub late: u64,
    /// Events that the archive had.
    pub known: u64,
    /// Messages that cannot be decoded, or are beyond the protocol's limits.
    pub skipped: u64,
    /// For each reason, how many events were refused, and the number and account of the first.
    pub refused: BTreeMap<String, (u64, u64, String)>,
    /// The refused events that are valid, but come too late to be added.
    pub superseded: u64,
    /// The refused events that may be genuine, because a lookup has failed.
    pub undecided: u64,
}

/// An ingest in progress.
pub struct Ingest<'a> {
    folder: &'a mut Folder,
    keys: Option<&'a mut dyn Keys>,
    verifier: Verifier<()>,
    /// Whether the user has said that the input does not continue the archive's stream.
    is_anew: bool,
    /// The accounts whose `#identity` has come.
    announced: BTreeSet<String>,
    pending: Pending,
    counts: Counts,
}

/// Messages that are stored together.
#[derive(Default)]
struct Pending {
    /// Each with its verdict, if it needs no verification.
    messages: Vec<(Blob, Option<Verdict>)>,
    /// The accounts of the new events, each with its highest revision.
    accounts: BTreeMap<String, Option<String>>,
    cursor: u64,
}

impl<'a> Ingest<'a> {
    /// Without `keys`, signatures are not checked, and the messages are stored as [unverified](archive::store::Store::unverified).
    ///
    /// # Errors
    /// There are no keys, and the archive has verified commits.
    pub fn new(folder: &'a mut Folder, keys: Option<&'a mut dyn Keys>) -> Result<Ingest<'a>, Error> {
        if keys.is_none() && folder.store().is_verified() {
            return Err(Error::NeedsKeys(folder.dir.display().to_string()));
        }
        let (verifier, (announced, pending, counts)) = (Verifier::new(KEYS_MAX), Default::default());
        Ok(Ingest { folder, keys, verifier, is_anew: false, announced, pending, counts })
    }

    /// The results so far.
    pub fn counts(&self) -> &Counts {
        &self.counts
    }

    /// Declares that the input has new numbers: it is from another relay, or from one that has lost its numbers.
    pub fn begin_anew(&mut self) -> Result<(), Error> {
        self.is_anew = true;
        self.folder.begin_anew()
    }

    /// Adds files in the order of the stream. If one has a late event that cannot be added, nothing changes.
    pub fn files(&mut self, paths: &[PathBuf], progress: &mut dyn FnMut(&Counts)) -> Result<(), Error> {
        // A pipe can be read only once.
        let is_pipe = |path: &PathBuf| path.metadata().is_ok_and(|file| !file.is_file());
        let mut paths = paths.to_vec();
        if !paths.iter().any(is_pipe) {
            paths = capture::in_order(&paths)?;
            paths.iter().try_for_each(|path| self.check_order(Capture::open(path)?))?;
        }
        paths.iter().try_for_each(|path| self.take(Capture::open(path)?, progress))
    }

    /// Adds the messages of an input as they come.
    pub fn stream(&mut self, name: &str, input: impl Read, progress: &mut dyn FnMut(&Counts)) -> Result<(), Error> {
        self.take(Capture::new(name, input), progress)
    }

    /// Reads the part of a capture that precedes the cursor.
    fn check_order(&mut self, mut capture: Capture<impl Read>) -> Result<(), Error> {
        let cursor = self.folder.store().cursor();
        // A malformed part is reported when the messages before it are stored.
        while let Ok(Some(messages)) = capture.read() {
            for message in messages {
                let Some(seq) = event_number(&message) else { continue };
                if seq > cursor {
                    return Ok(());
                }
                if self.novelty(&message, true)? == Novelty::Superseded {
                    self.judge_superseded(&message, true, &capture.name)?;
                }
            }
        }
        Ok(())
    }

    fn take(&mut self, mut capture: Capture<impl Read>, progress: &mut dyn FnMut(&Counts)) -> Result<(), Error> {
        // The numbers of the events since the input began or went back.
        let mut run = None;
        while let Some(messages) = capture.read()? {
            for message in messages {
                let Some(seq) = event_number(&message) else {
                    self.counts.skipped += u64::from(Frame::decode(&message).is_err());
                    self.pending.messages.push((message, None));
                    continue;
                };
                run = match run {
                    Some((first, last)) if last <= seq => Some((first, seq)),
                    ended => {
                        if ended.is_some() {
                            self.end_run(ended)?;
                        }
                        self.folder.write(|store, disk| store.begin_input(seq, disk))?;
                        Some((seq, seq))
                    }
                };
                self.admit(message, seq, &capture.name)?;
            }
            self.end_run(run)?;
            progress(&self.counts);
        }
        Ok(())
    }

    fn end_run(&mut self, run: Option<(u64, u64)>) -> Result<(), Error> {
        self.store_pending()?;
        run.map_or(Ok(()), |(first, last)| self.folder.write(|store, disk| store.fill_holes(first..=last, disk)))
    }

    /// Compares an event with the archive, and adds it to the pending ones.
    fn admit(&mut self, message: Blob, seq: u64, input: &str) -> Result<(), Error> {
        let Ok(frame) = Frame::decode(&message) else { unreachable!("it has a number") };
        let did = Subject::in_frame(&frame).did.to_owned();
        let rev = rules::revision(&frame).map(str::to_owned);
        let is_late = seq <= self.pending.cursor.max(self.folder.store().cursor());
        // The comparison sees only what is stored.
        let may_repeat = |last: &Option<String>| is_late || self.is_anew || rev.is_some() && rev <= *last;
        if self.pending.accounts.get(&did).is_some_and(may_repeat) {
            self.store_pending()?;
        }
        let verdict = match self.novelty(&message, is_late)? {
            Novelty::New => {
                let last = self.pending.accounts.entry(did).or_default();
                *last = last.take().max(rev);
                None
            }
            Novelty::Known => Some(Verdict::Known),
            Novelty::Superseded => {
                self.store_pending()?;
                Some(self.judge_superseded(&message, is_late, input)?)
            }
        };
        self.pending.cursor = self.pending.cursor.max(seq);
        self.pending.messages.push((message, verdict));
        Ok(())
    }

    fn novelty(&mut self, message: &[u8], is_late: bool) -> Result<Novelty, Error> {
        self.folder.write(|store, disk| store.novelty(message, is_late, disk))
    }

    /// The archive may lack the event because it is forged. Otherwise a late one stops the ingest, since a capture was left out.
    fn judge_superseded(&mut self, message: &Blob, is_late: bool, input: &str) -> Result<Verdict, Error> {
        if let [Screened { verdict: refused @ Verdict::Refused(_), .. }] = self.verify(vec![message.clone()])?[..] {
            return Ok(refused);
        }
        if is_late && !self.is_anew {
            let (seq, did) = name(message);
            return Err(Error::Superseded { input: input.to_owned(), seq, did });
        }
        Ok(Verdict::Refused(Reason::Superseded))
    }

    fn verify(&mut self, messages: Vec<Blob>) -> Result<Vec<Screened>, Error> {
        let now = self.folder.now()?;
        let Some(keys) = &mut self.keys else {
            return Ok(messages.into_iter().map(|message| Screened::without_key(message, now)).collect());
        };
        self.verifier.push(messages, (), now);
        loop {
            let dids: Vec<String> = std::iter::from_fn(|| self.verifier.next_lookup()).collect();
            for (did, resolution) in dids.iter().zip(keys.look_up(&dids)?) {
                self.verifier.resolve(did, resolution);
            }
            if let Some((mut screened, ())) = self.verifier.pop(now) {
                self.try_former_keys(&mut screened, now);
                return Ok(screened);
            }
        }
    }

    fn try_former_keys(&mut self, screened: &mut [Screened], now: Wall) {
        let Some(keys) = &mut self.keys else { return };
        let refused = screened.iter().filter(|it| it.verdict == Verdict::Refused(Reason::Signature));
        let dids = BTreeSet::from_iter(refused.filter_map(|it| Some(Subject::of(&it.message).ok()?.did.to_owned())));
        let former = keys.look_up_former(&Vec::from_iter(dids.iter().cloned()));
        let former = BTreeMap::from_iter(dids.into_iter().zip(former));
        if self.announced.len() > KEYS_MAX {
            self.announced.clear();
        }
        for Screened { message, verdict } in screened {
            let Ok(frame) = Frame::decode(message) else { continue };
            let did = Subject::in_frame(&frame).did;
            match (&frame, former.get(did).filter(|_| *verdict == Verdict::Refused(Reason::Signature))) {
                (Frame::Identity(_), _) => _ = self.announced.insert(did.to_owned()),
                (_, Some(None)) => *verdict = Verdict::Refused(Reason::NoHistory),
                (_, Some(Some(keys))) if keys.has_signed(message, self.announced.contains(did), now) => {
                    *verdict = Verdict::Verified;
                }
                _ => {}
            }
        }
    }

    fn store_pending(&mut self) -> Result<(), Error> {
        let Pending { messages, .. } = std::mem::take(&mut self.pending);
        let open = messages.iter().filter(|(_, verdict)| verdict.is_none()).map(|(message, _)| message.clone());
        let mut verified = self.verify(open.collect())?.into_iter();
        let screen = |(message, verdict)| match verdict {
            Some(verdict) => Some(Screened { message, verdict }),
            None => verified.next(),
        };
        let messages: Vec<Screened> = messages.into_iter().filter_map(screen).collect();
        self.counts.count(&messages, self.folder.store().cursor());
        self.counts.added += self.folder.add(messages)?;
        Ok(())
    }
}

impl Counts {
    fn count(&mut self, messages: &[Screened], mut cursor: u64) {
        for Screened { message, verdict } in messages {
            let Some(seq) = event_number(message) else { continue };
            match verdict {
                Verdict::Known => self.known += 1,
                Verdict::Refused(reason) => {
                    self.superseded += u64::from(*reason == Reason::Superseded);
                    self.undecided += u64::from(matches!(reason, Reason::Unresolved | Reason::NoHistory));
                    // Some reasons name a block, and there must not be an entry for each.
                    let why = match reason {
                        Reason::Invalid(_) => "its blocks do not bear out its operations".to_owned(),
                        _ => reason.to_string(),
                    };
                    self.refused.entry(why).or_insert_with(|| (0, seq, name(message).1)).0 += 1;
                }
                _ => self.late += u64::from(seq <= cursor),
            }
            cursor = cursor.max(seq);
        }
    }
}

/// The number and the account of an event, fit for a terminal.
fn name(message: &[u8]) -> (u64, String) {
    let did = Subject::of(message).map_or("", |subject| subject.did);
    (event_number(message).unwrap_or(0), did.escape_debug().to_string())
}
