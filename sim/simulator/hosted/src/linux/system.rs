//! The system calls on the machine as a whole.

use super::Os;
use super::call::{Reply, errno};
use super::descriptors::Object;
use super::poll::Epoll;
use crate::abi::memory::Sink;
use crate::abi::plain::{SystemInfo, zeroed};
use crate::abi::syscall::{LibraryCall, SystemCall};
use crate::abi::{PAGE, PROCESSORS};

/// Linux returns no more from one `getrandom`, and we no more from a device.
pub const READ_MAX: usize = (32 << 20) - 1;
/// The memory that a node reports.
pub const MEMORY_BYTES: u64 = 4 << 30;
pub const FREE_BYTES: u64 = 2 << 30;

impl Os {
    pub fn entropy(&mut self, len: usize) -> Vec<u8> {
        std::iter::repeat_with(|| self.entropy.bits().to_le_bytes()).flatten().take(len.min(READ_MAX)).collect()
    }

    pub(super) fn library_call(&mut self, operation: LibraryCall) -> isize {
        match operation {
            LibraryCall::Done(result) => result,
            LibraryCall::LookUp if self.outside.ask_machine(|machine| machine.fails_lookup().into()) != 0 => {
                -libc::EAGAIN as isize
            }
            LibraryCall::LookUp => self.net.lookup_time.draw(&mut self.outside).as_micros() as isize,
        }
    }

    pub(super) fn system_call(&mut self, operation: SystemCall<'_>) -> Reply {
        match operation {
            SystemCall::Random { into } => {
                let bytes = self.entropy(into.len());
                into.write_at(0, &bytes)?;
                return Ok(bytes.len());
            }
            SystemCall::EventFd { value, flags } => {
                let counter = Object::Counter { value: value.into(), is_semaphore: flags & libc::EFD_SEMAPHORE != 0 };
                return Ok(self.open_object(counter, flags & libc::O_NONBLOCK | libc::O_RDWR)?.descriptor);
            }
            SystemCall::CreateEpoll => {
                return Ok(self.open_object(Object::Epoll(Epoll::default()), libc::O_RDWR)?.descriptor);
            }
            SystemCall::CloseRange { first, last, flags } => return self.close_range(first..=last, flags),
            // sync(2) reports no errors.
            SystemCall::Sync => _ = self.sync_disk(),
            SystemCall::Times { into } => {
                into.write_optional([0; 4])?;
                return Ok(self.monotonic().as_millis() as usize / 10);
            }
            SystemCall::Uname { into } => into.write(self.system_names())?,
            SystemCall::Affinity { into } if into.len() < size_of::<u64>() => return errno(libc::EINVAL),
            SystemCall::Affinity { into } => {
                into.write_at(0, &vec![0; into.len()])?;
                into.write_at(0, &((1_u64 << PROCESSORS) - 1).to_ne_bytes())?;
                return Ok(size_of::<u64>());
            }
            SystemCall::Processor { processor, node } => {
                processor.write_optional(0)?;
                node.write_optional(0)?;
            }
            SystemCall::Usage { into } => into.write(zeroed())?,
            SystemCall::Info { into } => {
                into.write(SystemInfo { totalram: MEMORY_BYTES, freeram: FREE_BYTES, mem_unit: 1, ..zeroed() })?;
            }
            SystemCall::AuxiliaryVector { into } => return auxiliary_vector(into),
        }
        Ok(0)
    }

    fn system_names(&self) -> libc::utsname {
        let field = |text: &str| {
            let mut field = [0; 65];
            for (to, byte) in field[..64].iter_mut().zip(text.bytes()) {
                *to = byte as libc::c_char;
            }
            field
        };
        let nodename = field(&self.setup.hostname);
        libc::utsname {
            sysname: field("Linux"),
            nodename,
            release: field("6.1.0"),
            machine: field("x86_64"),
            ..zeroed()
        }
    }
}

/// rustix asks for it, and panics without it. It names no vDSO, whose clocks would be the real ones.
fn auxiliary_vector(into: Sink<'_>) -> Reply {
    let entries = [[libc::AT_PAGESZ, PAGE as u64], [libc::AT_CLKTCK, 100], [libc::AT_NULL, 0]];
    let bytes: Vec<u8> = entries.into_iter().flatten().flat_map(u64::to_ne_bytes).collect();
    into.scatter(0, &bytes)?;
    Ok(bytes.len())
}
