//! Decides about content that cannot be edited: the policy must allow its kind, and a scan must find nothing in it.

use super::denial::Denial;
use super::opaque::{Opaque, Uninspected};
use super::packed::{self, Members};
use super::patterns::{self, Proof, Seen};
use super::pdf::Pdf;
use super::policy::Trust;
use super::reduction::{Reducer, Removed};
use super::schema::Place;
use super::signed::Mark;
use std::mem::{replace, take};

/// Random bytes hardly ever form a longer string of printable characters.
const CHANCE_STRING_BYTES: usize = 24;
/// No shorter text contains a finding: `a@b.cc`.
pub(super) const FINDING_BYTES: usize = 6;

/// What an inspection has found, without any effect on the request.
pub(super) struct Trial {
    pub removed: Removed,
    pub uninspected: Uninspected,
    pub refusal: Option<Denial>,
}

impl Reducer<'_> {
    /// Runs an inspection whose edits will not be made.
    pub(super) fn trial(&mut self, inspect: impl FnOnce(&mut Self)) -> Trial {
        let removed = take(&mut self.removed);
        let uninspected = take(&mut self.uninspected);
        let placeholders = take(&mut self.placeholders);
        let refusal = self.opened.refusal.take();
        inspect(self);
        self.placeholders = placeholders;
        Trial {
            removed: replace(&mut self.removed, removed),
            uninspected: replace(&mut self.uninspected, uninspected),
            refusal: replace(&mut self.opened.refusal, refusal),
        }
    }

    /// The first reason is the one that the client gets.
    pub(super) fn refuse(&mut self, why: Denial) {
        self.opened.refusal.get_or_insert(why);
    }

    /// Refuses the request unless the policy allows this kind of content.
    pub(super) fn require(&mut self, kind: Opaque) {
        let allowed = self.opened.listed.as_deref().unwrap_or(Opaque::defaults(self.trust));
        if self.opened.refusal.is_none() && !allowed.contains(&kind) {
            // A list replaces the defaults, so the remedy has to repeat them.
            let list = allowed.iter().chain([&kind]).map(|kind| kind.name()).collect();
            self.refuse(Denial::Opaque { problem: kind.problem(), list });
        }
    }

    /// Counts opaque content that takes `bytes` of the payload. The caller scans it.
    pub(super) fn count(&mut self, kind: Opaque, bytes: usize) {
        self.require(kind);
        self.uninspected.parts += 1;
        self.uninspected.bytes += bytes as u64;
    }

    /// Clears signed content that has these secrets. One that the destination itself wrote is no news to it.
    pub(super) fn clear_signed(&mut self, bytes: usize, secrets: &[Mark]) {
        self.count(Opaque::Signed, bytes);
        if !secrets.iter().all(|secret| self.naming.has_received(secret)) {
            self.refuse(Denial::SecretInSigned);
        }
    }

    /// Clears a binary file.
    pub(super) fn clear_file(&mut self, file: &[u8], kind: Opaque, bytes: usize, place: Place) {
        self.count(kind, bytes);
        if self.opened.refusal.is_none() {
            self.clear(|reducer| reducer.scan(file, kind, place));
        }
    }

    /// Clears what the edits of a text in UTF-16 or UTF-32 leave of it. Parts of it may be in another encoding.
    pub(super) fn clear_misread(&mut self, unedited: &[u8]) {
        self.clear(|reducer| reducer.scan_strings(unedited, Source::Wide));
    }

    /// Refuses the request if a scan finds anything.
    fn clear(&mut self, scan: impl FnOnce(&mut Self)) {
        let Trial { removed, refusal, .. } = self.trial(scan);
        if removed.secrets > 0 {
            self.refuse(Denial::SecretInFile);
        } else if removed.fields > 0 {
            self.refuse(Denial::FieldInFile);
        } else if let Some(why) = refusal {
            self.refuse(why);
        } else if removed.people > 0 {
            self.require(Opaque::Addresses);
        }
    }

    /// Counts the findings in a binary file and in all that it unpacks to.
    fn scan(&mut self, file: &[u8], kind: Opaque, place: Place) {
        if packed::is_pdf(file) {
            return self.scan_pdf(file, kind, place);
        }
        let source = if packed::is_media(file) { Source::Media } else { Source::Document };
        let mut members = Members::new(file);
        let mut scanned = 0;
        while self.removed.secrets == 0
            && let Some(member) = members.next(&mut self.opened.unpacked)
        {
            self.file(&member.content, kind, 0, place);
            if let Some(text) = packed::without_markup(&member.content) {
                self.file(&text, kind, 0, Place::Other);
            }
            if let Some(covered) = member.covers {
                self.scan_strings(&file[scanned..covered.start], source);
                scanned = covered.end;
            }
        }
        self.scan_strings(&file[scanned..], source);
        if members.is_incomplete {
            self.require(Opaque::Unreadable);
        }
    }

    fn scan_pdf(&mut self, file: &[u8], kind: Opaque, place: Place) {
        let Pdf { files, rest, is_incomplete } = Pdf::read(file, &mut self.opened.unpacked);
        for file in files {
            self.file(&file, kind, 0, place);
        }
        for bytes in rest {
            self.scan_strings(&bytes, Source::Document);
        }
        if is_incomplete {
            self.require(Opaque::Unreadable);
        }
    }

    /// Scans the readable strings. Where they may be there by chance, a secret needs more proof.
    fn scan_strings(&mut self, bytes: &[u8], source: Source) {
        self.removed.secrets += u64::from(self.naming.has_earlier_secret(bytes));
        let is_text = source == Source::Document && str::from_utf8(bytes).is_ok();
        for string in patterns::strings(bytes, is_text) {
            if is_text || (source == Source::Document && string.len() >= CHANCE_STRING_BYTES) {
                self.edits(string, Vec::new());
            } else {
                self.scan_doubtful(string, source);
            }
        }
        if memchr::memchr(0, bytes).is_some() {
            // This reads ASCII in UTF-16 and UTF-32 at any offset, and a key with a hole in it.
            let narrow = Vec::from_iter(bytes.iter().copied().filter(|byte| *byte != 0));
            self.removed.secrets += u64::from(self.naming.has_earlier_secret(&narrow));
            for string in patterns::strings(&narrow, false) {
                self.scan_doubtful(string, source);
            }
        }
    }

    fn scan_doubtful(&mut self, string: &[u8], source: Source) {
        let seen = Seen::read(string);
        self.removed.secrets += seen.secrets_by(Proof::Assignment).len() as u64;
        if source != Source::Media && self.trust != Trust::Own {
            self.removed.people += seen.people().filter(|(_, address)| is_beyond_chance(address)).count() as u64;
        }
    }
}

/// Where strings come from, which decides how far they are believed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    /// Any other file. A long string in it is text.
    Document,
    /// Samples form long strings by chance. Cameras and image generators embed their vendors' addresses.
    Media,
    /// Chinese or Japanese text in UTF-16 forms long strings by chance too.
    Wide,
}

/// `a@B.cc` turns up in a few megabytes of random bytes.
fn is_beyond_chance(address: &str) -> bool {
    let domain = address.rsplit('@').next().unwrap_or_default();
    address.len() >= 10 && domain.len() >= 6 && !domain.contains(char::is_uppercase)
}
