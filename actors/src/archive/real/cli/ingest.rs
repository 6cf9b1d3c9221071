//! `ingest`: its flags, and its report.

use super::lookups::Lookups;
use super::{Common, Outcome, Progress, report, show};
use crate::archive::real::folder::{Error, Folder};
use crate::archive::real::ingest::{Counts, Ingest, Keys};
use client::cli::{Failure, UNAVAILABLE, USAGE};
use serde_json::json;
use std::path::PathBuf;
use std::process::ExitCode;

#[derive(clap::Args)]
pub(super) struct Args {
    /// Files with messages, in any order; without one, the standard input.
    files: Vec<PathBuf>,
    /// The directory that knows the keys of accounts, such as `https://plc.directory`. Without it, signatures are not
    /// checked: the records are served as unverified, and have no proofs.
    #[arg(long, value_name = "ADDRESS")]
    directory: Option<String>,
    /// The input's `seq` starts over: it is from another relay, or the relay has lost its numbers. Commits that the
    /// archive has are still left out.
    #[arg(long)]
    anew: bool,
    /// Seals the remaining messages into a segment, instead of waiting for more messages.
    #[arg(long)]
    seal: bool,
    #[command(flatten)]
    common: Common,
}

impl Args {
    pub(super) fn main(&self) -> ExitCode {
        // A pipe cannot be read again, so it waits for as long as the directory is down.
        let open = |address| Lookups::open(address, self.files.is_empty(), self.common.json);
        let mut lookups = match self.directory.as_deref().map(open).transpose() {
            Ok(lookups) => lookups,
            Err(error) => {
                return self.fail(format!("--directory: {error:#}"), "Name one such as https://plc.directory.");
            }
        };
        let result = self.run(lookups.as_mut());
        let Counts { superseded, undecided, .. } = result.as_ref().map_or_default(|(_, counts)| counts.clone());
        let code = report(result.map(|(outcome, _)| outcome), &self.common);
        if (superseded, undecided) == (0, 0) {
            return code;
        } else if superseded == 0 {
            let error =
                format!("the archive lacks {undecided} events that may be genuine, because a lookup has failed");
            let remedy = "All other events are stored. Keep the captures, and repeat the command when the directory \
                          has these accounts and their audit logs. A did:web account has no such log.";
            return Failure { code: UNAVAILABLE, error, remedy: remedy.to_owned() }.report(self.common.json);
        }
        let error = format!("the archive lacks {superseded} events that came after later ones of their accounts");
        self.fail(
            error,
            "All other events are stored. To keep these too, ingest the captures into a new folder, oldest first.",
        )
    }

    fn fail(&self, error: String, remedy: &str) -> ExitCode {
        Failure { code: USAGE, error, remedy: remedy.to_owned() }.report(self.common.json)
    }

    fn run(&self, lookups: Option<&mut Lookups>) -> Result<(Outcome, Counts), Error> {
        let mut folder = Folder::create(&self.common.dir)?;
        let mut ingest = Ingest::new(&mut folder, lookups.map(|lookups| lookups as &mut dyn Keys))?;
        if self.anew {
            ingest.begin_anew()?;
        }
        let mut progress = Progress::new(!self.common.json);
        let mut show = |counts: &Counts| progress.show(&format!("{} messages", counts.added));
        if self.files.is_empty() {
            ingest.stream("the standard input", std::io::stdin().lock(), &mut show)?;
        } else {
            ingest.files(&self.files, &mut show)?;
        }
        drop(progress);
        let counts = ingest.counts().clone();
        if self.seal {
            folder.seal()?;
        }
        Ok((outcome(&counts, &folder), counts))
    }
}

fn outcome(Counts { added, late, known, skipped, refused, .. }: &Counts, folder: &Folder) -> Outcome {
    let mut text = format!("added {added} messages");
    if *known > 0 {
        text += &format!("; the archive had {known} others already");
    }
    if *late > 0 {
        text += &format!(
            "\nnote: {late} of them had numbers below the cursor. If you have switched relays, --anew resets it"
        );
    }
    if *skipped > 0 {
        text += &format!("\nwarning: skipped {skipped} messages that are invalid or beyond the protocol's limits");
    }
    for (why, (count, seq, did)) in refused {
        text += &format!("\nwarning: refused {count} events, such as event {seq} of {did}: {why}");
    }
    text += &show::warnings(folder);
    let damaged = folder.damage().map(ToString::to_string);
    if let Some(why) = &damaged {
        text += &format!(
            "\nwarning: {why}. Restore the file from a copy; deletions since the damage are then applied to it."
        );
    }
    let refused: u64 = refused.values().map(|(count, ..)| count).sum();
    let json = json!({
        "added": added, "known": known, "late": late, "skipped": skipped, "refused": refused, "damaged": damaged,
        "unverified": folder.store().unverified().is_some(), "open_gap": folder.store().open_gap(),
    });
    Outcome { text, json, found: true }
}
