//! Who a process is, and how it may become someone else, as credentials(7) and capabilities(7) say.
//!
//! Only an image starts a process as root. Linux keeps credentials for each thread, and libraries repeat each change
//! in all of them. Here they belong to the process, for which such a repetition changes nothing.

use super::Os;
use super::call::{Reply, Stop, decline, errno};
use crate::abi::USER;
use crate::abi::memory::{In, Out};
use crate::abi::process::{CredentialCall, IdKind};
use contract::program::Container;
use std::sync::Arc;

pub const CAP_CHOWN: u32 = 0;
const CAP_SETGID: u32 = 6;
const CAP_SETUID: u32 = 7;
const CAP_SETPCAP: u32 = 8;
const CAP_SYS_CHROOT: u32 = 18;
/// `/proc/sys/kernel/cap_last_cap` names it too.
const LAST_CAPABILITY: usize = 40;
/// The bounding set that Docker gives a container.
const CONTAINER_BOUND: u64 = 0xa804_25fb;
/// The layouts of `capget` and `capset` with 64 capabilities. The last one is preferred.
const CAPABILITY_VERSIONS: [u32; 2] = [0x2007_1026, 0x2008_0522];
const GROUPS_MAX: usize = 65_536;

/// Each array has the real, the effective and the saved id.
#[derive(Clone)]
pub(crate) struct Credentials {
    pub users: [u32; 3],
    pub groups: [u32; 3],
    pub supplementary: Arc<[u32]>,
    pub inheritable: u64,
    pub permitted: u64,
    pub effective: u64,
    pub bounding: u64,
    /// `PR_SET_KEEPCAPS`.
    pub keeps_capabilities: bool,
}

impl Credentials {
    /// Those with which a node starts its programs.
    pub fn first(container: Option<&Container>) -> Credentials {
        let [user, group] = container.map_or([USER; 2], |it| it.owner);
        let mut credentials = Credentials {
            users: [user; 3],
            groups: [group; 3],
            supplementary: container.map_or(&[USER][..], |it| &it.groups).into(),
            inheritable: 0,
            permitted: 0,
            effective: 0,
            bounding: if container.is_some() { CONTAINER_BOUND } else { (2 << LAST_CAPABILITY) - 1 },
            keeps_capabilities: false,
        };
        credentials.execute();
        credentials
    }

    /// The effective user.
    pub fn user(&self) -> u32 {
        self.users[1]
    }

    /// The effective group.
    pub fn group(&self) -> u32 {
        self.groups[1]
    }

    pub fn has(&self, capability: u32) -> bool {
        self.effective & 1 << capability != 0
    }

    pub fn is_in_group(&self, group: u32) -> bool {
        self.group() == group || self.supplementary.contains(&group)
    }

    /// Applies `execve`. No file is set-user-ID or has capabilities.
    pub fn execute(&mut self) {
        (self.users[2], self.groups[2]) = (self.user(), self.group());
        self.permitted = if self.users.contains(&0) { self.inheritable | self.bounding } else { 0 };
        self.effective = if self.user() == 0 { self.permitted } else { 0 };
        self.keeps_capabilities = false;
    }

    /// `PR_CAPBSET_READ`.
    pub fn is_bounded(&self, capability: usize) -> Reply {
        if capability > LAST_CAPABILITY { errno(libc::EINVAL) } else { Ok((self.bounding >> capability & 1) as usize) }
    }

    /// `PR_CAPBSET_DROP`.
    pub fn drop_bound(&mut self, capability: usize) -> Reply {
        if !self.has(CAP_SETPCAP) {
            return errno(libc::EPERM);
        }
        self.is_bounded(capability)?;
        self.bounding &= !(1 << capability);
        Ok(0)
    }

    fn ids(&self, kind: IdKind) -> [u32; 3] {
        match kind {
            IdKind::User => self.users,
            IdKind::Group => self.groups,
        }
    }

    fn may_choose(&self, kind: IdKind) -> bool {
        self.has(if let IdKind::User = kind { CAP_SETUID } else { CAP_SETGID })
    }

    /// `setresuid` or `setresgid`.
    fn set_ids(&mut self, kind: IdKind, wanted: [Option<u32>; 3]) -> Result<(), Stop> {
        let old = self.ids(kind);
        if !self.may_choose(kind) && wanted.iter().flatten().any(|id| !old.contains(id)) {
            return errno(libc::EPERM);
        }
        let new = std::array::from_fn(|nth| wanted[nth].unwrap_or(old[nth]));
        if let IdKind::Group = kind {
            self.groups = new;
            return Ok(());
        }
        self.users = new;
        if old.contains(&0) && !new.contains(&0) && !self.keeps_capabilities {
            (self.permitted, self.effective) = (0, 0);
        }
        if (old[1] == 0) != (new[1] == 0) {
            self.effective = if new[1] == 0 { self.permitted } else { 0 };
        }
        Ok(())
    }

    /// `setuid` or `setgid`.
    fn set_id(&mut self, kind: IdKind, id: u32) -> Result<(), Stop> {
        let [real, _, saved] = self.ids(kind);
        match id {
            u32::MAX => errno(libc::EINVAL),
            _ if self.may_choose(kind) => self.set_ids(kind, [Some(id); 3]),
            _ if id == real || id == saved => self.set_ids(kind, [None, Some(id), None]),
            _ => errno(libc::EPERM),
        }
    }

    /// `setreuid` or `setregid`.
    fn set_pair(&mut self, kind: IdKind, [real, effective]: [Option<u32>; 2]) -> Result<(), Stop> {
        let old = self.ids(kind);
        if !self.may_choose(kind) && real.is_some_and(|id| !old[..2].contains(&id)) {
            return errno(libc::EPERM);
        }
        let moves_saved = real.is_some() || effective.is_some_and(|id| id != old[0]);
        self.set_ids(kind, [real, effective, moves_saved.then(|| effective.unwrap_or(old[1]))])
    }

    fn set_groups(&mut self, list: In<'_, u32>) -> Result<(), Stop> {
        if !self.has(CAP_SETGID) {
            return errno(libc::EPERM);
        } else if list.len() > GROUPS_MAX {
            return errno(libc::EINVAL);
        }
        let mut groups = list.to_vec()?;
        groups.sort_unstable();
        self.supplementary = groups.into();
        Ok(())
    }

    /// `words` has the effective, the permitted and the inheritable set, and then their upper halves.
    fn set_capabilities(&mut self, words: [u32; 6]) -> Result<(), Stop> {
        let [effective, permitted, inheritable] =
            [0, 1, 2].map(|nth| u64::from(words[nth]) | u64::from(words[nth + 3]) << 32);
        let may_inherit = self.inheritable | self.bounding & if self.has(CAP_SETPCAP) { !0 } else { self.permitted };
        if permitted & !self.permitted != 0 || effective & !permitted != 0 || inheritable & !may_inherit != 0 {
            return errno(libc::EPERM);
        }
        (self.effective, self.permitted, self.inheritable) = (effective, permitted, inheritable);
        Ok(())
    }

    fn capability_words(&self) -> [u32; 6] {
        let sets = [self.effective, self.permitted, self.inheritable];
        std::array::from_fn(|nth| (sets[nth % 3] >> (nth / 3 * 32)) as u32)
    }
}

impl Os {
    pub(super) fn credential_call(&mut self, operation: CredentialCall<'_>) -> Reply {
        let own = &mut self.process_mut().credentials;
        match operation {
            CredentialCall::Id { kind, is_effective } => return Ok(own.ids(kind)[usize::from(is_effective)] as usize),
            CredentialCall::Ids(kind, into) => {
                into.into_iter().zip(own.ids(kind)).try_for_each(|(into, id)| into.write(id))?;
            }
            CredentialCall::SetId(kind, id) => own.set_id(kind, id)?,
            CredentialCall::SetPair(kind, ids) => own.set_pair(kind, ids)?,
            CredentialCall::SetIds(kind, ids) => own.set_ids(kind, ids)?,
            CredentialCall::Groups { into } => {
                let groups = &own.supplementary;
                if (1..groups.len()).contains(&into.len()) {
                    return errno(libc::EINVAL);
                }
                into.write_at(0, &groups[..into.len().min(groups.len())])?;
                return Ok(groups.len());
            }
            CredentialCall::SetGroups { list } => own.set_groups(list)?,
            CredentialCall::ChangeRoot { .. } if !own.has(CAP_SYS_CHROOT) => return errno(libc::EPERM),
            // Entry points use `chroot --userspec=USER /` only to change their user.
            CredentialCall::ChangeRoot { path } if path.to_vec()? == b"/" => {}
            CredentialCall::ChangeRoot { .. } => return decline(libc::EPERM, "`chroot` to another directory"),
            CredentialCall::Capabilities { header, version, into } => match capability_owner(header, version) {
                // That is how a library asks for the version.
                Err(Stop::Errno(libc::EINVAL)) if into.is_null() => {}
                owner => {
                    let process = self.processes.find(self.process_of(owner?)?)?;
                    into.write_optional(process.credentials.capability_words())?;
                }
            },
            CredentialCall::SetCapabilities { header, version, sets } => {
                if self.process_of(capability_owner(header, version)?)? != self.process().id {
                    return errno(libc::EPERM);
                }
                self.process_mut().credentials.set_capabilities(sets.read()?)?;
            }
        }
        Ok(0)
    }

    fn process_of(&self, thread: u32) -> Result<u32, Stop> {
        Ok(self.threads[self.threads.find(thread)?].process)
    }
}

/// The thread that a header names. An unknown version is replaced with the preferred one.
fn capability_owner(header: In<'_, [u32; 2]>, version: Out<'_, u32>) -> Result<u32, Stop> {
    let [wanted, thread] = header.read()?;
    if CAPABILITY_VERSIONS.contains(&wanted) {
        return Ok(thread);
    }
    version.write(CAPABILITY_VERSIONS[1])?;
    errno(libc::EINVAL)
}
