//! The options of `prctl` that read or set an attribute of a process.

use super::Os;
use super::call::{Reply, decline, errno};
use super::process::Process;
use crate::abi::names;
use crate::abi::process::ProcessOption;

impl Os {
    /// A node has no core dumps or huge pages, so the switches for those only have to read back.
    pub(super) fn process_option(&mut self, option: ProcessOption<'_>) -> Reply {
        let Process { switches, credentials, .. } = self.process_mut();
        match option {
            ProcessOption::Name { into } => {
                let mut name = self.thread_name(self.threads.current).into_bytes();
                name.truncate(into.len() - 1);
                name.resize(into.len(), 0);
                into.write_at(0, &name)?;
            }
            ProcessOption::OrphanSignal { into } => into.write(self.process().orphan_signal)?,
            ProcessOption::AdoptsOrphans { into } => into.write(switches.adopts_orphans.into())?,
            ProcessOption::Plain { option, value } => match (option, value) {
                (libc::PR_CAPBSET_READ, capability) => return credentials.is_bounded(capability),
                (libc::PR_CAPBSET_DROP, capability) => return credentials.drop_bound(capability),
                // The ambient set and the secure bits stay empty.
                (libc::PR_CAP_AMBIENT, operation) if operation != libc::PR_CAP_AMBIENT_RAISE as usize => {}
                (libc::PR_GET_SECUREBITS, _) => {}
                (libc::PR_GET_DUMPABLE, _) => return Ok((!switches.hides_memory).into()),
                (libc::PR_GET_KEEPCAPS, _) => return Ok(credentials.keeps_capabilities.into()),
                (libc::PR_GET_NO_NEW_PRIVS, _) => return Ok(switches.gains_no_privileges.into()),
                (libc::PR_GET_THP_DISABLE, _) => return Ok(switches.avoids_huge_pages.into()),
                (libc::PR_SET_CHILD_SUBREAPER, _) => switches.adopts_orphans = value != 0,
                (libc::PR_SET_DUMPABLE, 0 | 1) => switches.hides_memory = value == 0,
                (libc::PR_SET_KEEPCAPS, 0 | 1) => credentials.keeps_capabilities = value == 1,
                (libc::PR_SET_NO_NEW_PRIVS, 1) => switches.gains_no_privileges = true,
                (libc::PR_SET_THP_DISABLE, _) => switches.avoids_huge_pages = value != 0,
                // Most kernels are built without `PR_SET_VMA`, and the other options have a value that is not valid.
                (libc::PR_SET_VMA | libc::PR_SET_DUMPABLE | libc::PR_SET_KEEPCAPS, _)
                | (libc::PR_SET_NO_NEW_PRIVS | libc::PR_SET_PDEATHSIG, _) => return errno(libc::EINVAL),
                _ => return decline(libc::EINVAL, format!("the option {} of `prctl`", names::prctl_option(option))),
            },
        }
        Ok(0)
    }
}
