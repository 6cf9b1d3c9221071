//! Runs a command under a lock, so that no process that it starts outlives the lock.
//!
//! ```text
//! holder (has the lock) --- pipe: "held until T" ---> watchdog ---> command ---> ...
//! ```
//!
//! A holder that is killed or stopped cannot clean up, so it runs its own command line again as a [`Watchdog`]. That
//! process kills all its descendants when the pipe closes or T passes. It is a subreaper, so daemons remain its
//! descendants. If the watchdog is killed instead, the holder kills them.
//!
//! The command stays in the holder's process group, so the terminal, pipelines and job control work as without a lock.

mod events;
mod tree;
mod watchdog;

pub use watchdog::Watchdog;

use events::{Event, Events};
use std::ffi::OsString;
use std::io::{self, PipeWriter, Write};
use std::os::fd::AsRawFd;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Command, ExitCode, ExitStatus};
use std::time::Duration;

/// Makes a process a watchdog. The value is the path of the holder's pipe.
const PIPE_VARIABLE: &str = "STORMPROOF_LOCK_PIPE";

/// The command to run under a lock.
#[derive(clap::Args, Debug)]
pub struct Job {
    /// Releases the lock as soon as the command exits; its background processes go on without the lock.
    #[arg(long)]
    leave_background: bool,
    /// The command and its arguments.
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

impl Job {
    /// The program's name, for messages.
    pub fn program(&self) -> String {
        self.command.first().map_or_default(|program| program.to_string_lossy().into_owned())
    }
}

/// How a job ended.
#[derive(Debug)]
pub struct Ended {
    code: u8,
    /// The signal that ended the command, if the holder received it too.
    signal: Option<i32>,
}

impl Ended {
    /// The command's exit code, or 128 plus the number of the signal that ended it. Call it after releasing the lock.
    ///
    /// If this process received that signal too, it dies of it now: only then does Ctrl-C end a shell's loop.
    pub fn exit(self) -> ExitCode {
        if let Some(signal) = self.signal {
            let _ = signal_hook::low_level::emulate_default_handler(signal);
        }
        ExitCode::from(self.code)
    }
}

/// Starts the watchdog with these extra environment variables, and waits until the job has ended. `held_for` is polled for
/// how much longer the lock is certainly held.
///
/// Before it takes the lock, the caller must check [`Watchdog::of_this_process`].
///
/// # Errors
/// If the watchdog cannot be started.
pub fn hold(variables: &[(&str, String)], mut held_for: impl FnMut() -> Duration) -> io::Result<Ended> {
    let events = Events::listen()?;
    // A shell that replaced itself by this program may have left it children, such as a `tee` for its output.
    let inherited = tree::descendants(&[]);
    tree::adopt_orphans()?;
    let (reader, mut writer) = io::pipe()?;
    // A stopped watchdog must not block the holder.
    rustix::io::ioctl_fionbio(&writer, true)?;
    announce(&mut writer, &mut held_for);
    let mut args = std::env::args_os();
    // This path still works if an upgrade replaced the program while it waited for the lock.
    let mut watchdog = Command::new("/proc/self/exe")
        .arg0(args.next().unwrap_or_default())
        .args(args)
        .envs(variables.iter().cloned())
        .env(PIPE_VARIABLE, format!("/proc/{}/fd/{}", std::process::id(), reader.as_raw_fd()))
        .spawn()?;
    let mut received = None;
    let status = loop {
        match events.next(Duration::MAX) {
            Some(Event::Stop(stop)) => {
                received = Some(stop.signal.as_raw());
                let _ = writer.write_all(Event::Stop(stop).line().as_bytes());
            }
            _ => match watchdog.try_wait()? {
                Some(status) => break status,
                None => announce(&mut writer, &mut held_for),
            },
        }
    };
    if status.signal().is_some() {
        tree::kill_all(&inherited);
    }
    let code = exit_code(status);
    Ok(Ended { code, signal: received.filter(|signal| 128 + signal == i32::from(code)) })
}

fn announce(pipe: &mut PipeWriter, held_for: &mut impl FnMut() -> Duration) {
    // The clock is read first, so a pause in between can only shorten the time.
    let until = now().saturating_add(held_for());
    let _ = pipe.write_all(Event::HeldUntil(until).line().as_bytes());
}

/// A clock that all processes share, and that runs while the machine is suspended.
fn now() -> Duration {
    Duration::try_from(rustix::time::clock_gettime(rustix::time::ClockId::Boottime)).unwrap_or_default()
}

fn exit_code(status: ExitStatus) -> u8 {
    let code = status.code().or(status.signal().map(|signal| 128 + signal));
    code.and_then(|code| u8::try_from(code).ok()).unwrap_or(1)
}

/// Prints a notice. Unlike `eprintln!`, it does not panic if the terminal is gone.
fn notify(text: &str) {
    let _ = writeln!(io::stderr(), "{text}");
}
