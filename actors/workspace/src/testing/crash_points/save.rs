//! A file that is saved as a whole, under its lock.

use super::{Ack, SIZES, paths, run, start, write_back};
use crate::lock::{self, Limits, Locker};
use crate::{Error, atomic};
use component::shared::Process;
use contract::file_protocol::Event;
use contract::{Disk, FileProtocol};
use serde_json::Value;

/// One file, saved repeatedly.
#[derive(Clone, Copy, Debug, Default)]
pub struct SaveFiles;

/// A save.
#[derive(Clone, Debug)]
pub struct Save {
    /// The number that the content begins with.
    pub number: u64,
    /// The length of the padding after it, in bytes.
    pub bytes: usize,
}

/// A process with a ticket.
#[derive(Clone, Debug)]
pub struct Running {
    process: Process,
    locker: Locker,
}

/// A version and the number that its content begins with; zeros before the first save.
pub type Found = (u64, u64);

/// The last acknowledged save, and later ones that may have taken effect.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Model {
    sure: Found,
    open: Vec<u64>,
}

impl FileProtocol for SaveFiles {
    type Op = Save;
    type Ack = Ack;
    type State = Running;
    type Found = Found;
    type Model = Model;

    about!("workspace-save", "a file of the workspace that is saved as a whole under its lock");

    fn operations(&self, step: usize) -> Vec<Save> {
        SIZES.map(|bytes| Save { number: step as u64 + 1, bytes }).to_vec()
    }

    fn recover(&self, disk: &mut Disk<'_>) -> Result<(Running, Found), String> {
        let mut process = start(0, disk)?;
        let locker = run(&mut process, disk, |turn| lock::locker(turn, &paths(), Limits::default()))?;
        write_back(disk);
        let loaded = run(&mut process, disk, |turn| atomic::load(turn, &locker, "file"))?;
        write_back(disk);
        let found = match loaded {
            None => (0, 0),
            Some(loaded) => {
                let number = loaded.data.as_str().and_then(|text| text.split('-').next()?.parse().ok());
                (loaded.version, number.ok_or("a content that nobody saved")?)
            }
        };
        Ok((Running { process, locker }, found))
    }

    fn apply(&self, running: &mut Running, op: &Save, disk: &mut Disk<'_>) -> Result<Ack, String> {
        write_back(disk);
        let text = Value::from(format!("{}-{}", op.number, "x".repeat(op.bytes)));
        let Running { process, locker } = running;
        match process.run(disk, |turn| atomic::save(turn, locker, "file", &text)) {
            Ok(saved) => Ok(Ack::Done(saved.version)),
            Err(Error::Unsafe(_)) => Ok(Ack::Unknown),
            Err(error @ (Error::Stuck(_) | Error::FileDamaged(_))) => Err(error.to_string()),
            Err(_) => Ok(Ack::Refused),
        }
    }

    fn judge(&self, model: &mut Model, event: Event<'_, Self>) -> Result<(), String> {
        match event {
            Event::Acknowledged(_, Ack::Refused) => {}
            Event::Acknowledged(op, Ack::Done(version)) if *version > model.sure.0 => {
                *model = Model { sure: (*version, op.number), open: Vec::new() };
            }
            Event::Acknowledged(op, Ack::Done(version)) => {
                return Err(format!("A3: save {} is version {version}, after version {}", op.number, model.sure.0));
            }
            Event::Acknowledged(op, Ack::Unknown) | Event::Cut(op) => model.open.push(op.number),
            Event::Found(found) => {
                let newer = found.0 > model.sure.0 && model.open.contains(&found.1);
                if *found != model.sure && !newer {
                    return Err(format!(
                        "A2: version {} is save {}, and {found:?} was found",
                        model.sure.0, model.sure.1
                    ));
                }
                *model = Model { sure: *found, open: Vec::new() };
            }
        }
        Ok(())
    }
}
