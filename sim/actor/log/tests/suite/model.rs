//! Compares the log with a plain vector over arbitrary sequences of operations, errors and crashes.

use contract::{Disk, DiskError};
use local_kit::FakeDisk;
use log::{Failure, Log};
use proptest::prelude::*;
use std::assert_matches;

#[derive(Clone, Debug)]
enum Step {
    /// Append entries of these lengths in one call.
    Append(Vec<usize>),
    /// Replace this many entries at the end with this many new ones.
    Replace(u64, usize),
    /// Discard all but this many entries.
    Cut(u64),
    /// Fail the next calls of this kind; the flag says whether they take effect anyway.
    Fail(&'static str, u32, DiskError, bool),
    Heal,
    /// Leave this many bytes free, and recover with `Log::reopen` from now on.
    Fill(u64),
    Guard,
    Kill,
    PowerLoss,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let call =
        prop::sample::select(vec!["create", "append", "truncate", "sync", "sync_dir", "rename", "unlink", "read"]);
    let error = prop::sample::select(vec![DiskError::NoSpace, DiskError::Io]);
    // A full disk refuses before it does the work. A failing device may report an error afterwards.
    let fail = (call, 1..4_u32, error, any::<bool>())
        .prop_map(|(call, times, error, done)| Step::Fail(call, times, error, done && error == DiskError::Io));
    let step = prop_oneof![
        8 => prop::collection::vec(1..700_usize, 1..4).prop_map(Step::Append),
        1 => (0..4_u64, 0..3_usize).prop_map(|(back, count)| Step::Replace(back, count)),
        1 => (0..6_u64).prop_map(Step::Cut),
        4 => fail,
        1 => (0..3_000_u64).prop_map(Step::Fill),
        2 => Just(Step::Guard),
        1 => Just(Step::Heal),
        1 => Just(Step::Kill),
        1 => Just(Step::PowerLoss),
    ];
    prop::collection::vec(step, 1..40)
}

/// The number of the first entry, and the entries.
type State = (u64, Vec<Vec<u8>>);

struct Run {
    disk: FakeDisk,
    file_bytes: u64,
    log: Log<Vec<u8>>,
    state: State,
    /// States that the next recovery may find instead.
    perhaps: Vec<State>,
    entries: u64,
    is_filled: bool,
}

impl Run {
    fn new(file_bytes: u64) -> Run {
        let mut disk = FakeDisk::default();
        let log = Log::recover(("log", file_bytes), 0, &mut Disk::new(&mut disk), |_, _| {}).unwrap();
        Run { disk, file_bytes, log, state: (1, Vec::new()), perhaps: Vec::new(), entries: 0, is_filled: false }
    }

    fn entry(&mut self, len: usize) -> Vec<u8> {
        self.entries += 1;
        let mut entry = self.entries.to_le_bytes().to_vec();
        entry.resize(len + 8, 0x55);
        entry
    }

    fn step(&mut self, step: &Step) {
        let (start, end) = (self.state.0, self.state.0 + self.state.1.len() as u64);
        let mut next = self.state.clone();
        let done = match *step {
            Step::Append(ref lens) => {
                let entries: Vec<Vec<u8>> = lens.iter().map(|len| self.entry(*len)).collect();
                next.1.extend(entries.iter().cloned());
                self.log.append_all(&entries, &mut Disk::new(&mut self.disk)).map(|first| assert_eq!(first, end))
            }
            Step::Replace(back, count) => {
                let first = end.saturating_sub(back).max(start);
                let entries: Vec<Vec<u8>> = (0..count).map(|_| self.entry(9)).collect();
                next.1.truncate((first - start) as usize);
                next.1.extend(entries.iter().cloned());
                self.log.replace_from(first, &entries, &mut Disk::new(&mut self.disk))
            }
            Step::Cut(kept) => {
                next.0 = end.saturating_sub(kept).max(start);
                next.1.drain(..(next.0 - start) as usize);
                self.log.cut_before(next.0, &mut Disk::new(&mut self.disk))
            }
            Step::Fail(call, times, error, false) => return self.disk.fail(call, "", times, error),
            Step::Fail(call, times, error, true) => return self.disk.fail_when_done(call, "", times, error),
            Step::Guard => {
                self.log.guard(&mut Disk::new(&mut self.disk));
                return self.check_reading();
            }
            Step::Heal => return self.disk.relieve(),
            Step::Fill(free) => {
                self.is_filled = true;
                return self.disk.set_capacity(self.disk.used() + free);
            }
            Step::Kill => {
                self.disk.process_crash();
                return self.restart();
            }
            Step::PowerLoss => {
                self.disk.power_loss();
                return self.restart();
            }
        };
        match done {
            Ok(()) => (self.state, self.perhaps) = (next, Vec::new()),
            Err(Failure::Unknown(_)) => self.perhaps.push(next),
            Err(Failure::Refused(_)) => {}
            Err(other) => panic!("{other}"),
        }
        self.check_reading();
    }

    /// Retries recovery until the disk allows it.
    fn restart(&mut self) {
        for _ in 0..99 {
            let mut found = Vec::new();
            let recover = if self.is_filled { Log::reopen } else { Log::recover };
            let opened = recover(("log", self.file_bytes), 0, &mut Disk::new(&mut self.disk), |number, entry| {
                found.push((number, entry));
            });
            match opened {
                Ok(log) => {
                    assert!(found.iter().zip(log.start()..).all(|((number, _), expected)| *number == expected));
                    let state = (log.start(), found.into_iter().map(|(_, entry)| entry).collect());
                    assert!(state == self.state || self.perhaps.contains(&state), "{state:?}, not {:?}", self.state);
                    (self.log, self.state, self.perhaps) = (log, state, Vec::new());
                    return self.check_reading();
                }
                // The last append must fit once more.
                Err(Failure::Refused(DiskError::NoSpace)) if self.is_filled => {
                    self.disk.set_capacity(self.disk.used() + 3_000);
                }
                Err(Failure::Refused(_) | Failure::Unknown(_)) => {}
                Err(other) => panic!("{other}"),
            }
        }
        panic!("a start is refused for ever");
    }

    /// Reads all entries back by number and compares them with the model.
    fn check_reading(&mut self) {
        let mut read = Vec::new();
        while (read.len() as u64) < self.log.next() - self.log.start() {
            let from = self.log.start() + read.len() as u64;
            match self.log.read(from, &mut Disk::new(&mut self.disk)) {
                Ok(more) => read.extend(more.into_iter().map(|(_, entry)| entry)),
                Err(failure) => return assert_matches!(failure, Failure::Refused(_), "{failure}"),
            }
        }
        assert_eq!((self.log.start(), read), self.state);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1_000))]

    #[test]
    fn a_log_is_a_vector_that_survives(steps in steps(), file_bytes in 1..2_000_u64) {
        let mut run = Run::new(file_bytes);
        for step in &steps {
            run.step(step);
        }
        run.disk.power_loss();
        run.restart();
    }
}
