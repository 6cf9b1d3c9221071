//! Who owns a file. Like modes, owners are reported but not enforced.

use super::overlay::TEMPORARY_INODE;
use crate::abi::USER;
use crate::linux::Os;
use crate::linux::call::{Stop, errno};
use crate::linux::credentials::CAP_CHOWN;
use contract::program::Inode;

impl Os {
    /// The owner of what nobody has created or given away: the user and the group that the node's programs start with.
    pub(super) fn usual_owner(&self) -> [u32; 2] {
        self.setup.container().map_or([USER; 2], |it| it.owner)
    }

    /// The owner of a file that the current process creates, unless all have the usual one.
    pub(super) fn creator(&self) -> Option<[u32; 2]> {
        let own = &self.process().credentials;
        self.setup.container().map(|_| [own.user(), own.group()])
    }

    pub(super) fn owner_of(&mut self, inode: u64) -> [u32; 2] {
        let set = self.attributes(inode).owner;
        set.or_else(|| self.image_inode(inode).map(|it| [it.uid, it.gid])).unwrap_or(self.usual_owner())
    }

    /// What the node's image says about an inode.
    pub(super) fn image_inode(&self, inode: u64) -> Option<Inode> {
        self.setup.container()?;
        if inode == TEMPORARY_INODE {
            return Some(Inode { uid: 0, gid: 0, mode: 0o1777 });
        }
        self.setup.mounts()?.image_inode(self.provided_path(inode)?)
    }

    /// The result of `chown`, in which -1 keeps an id.
    pub(super) fn new_owner(&self, old: [u32; 2], wanted: [i32; 2]) -> Result<[u32; 2], Stop> {
        let new = [0, 1].map(|nth| if wanted[nth] == -1 { old[nth] } else { wanted[nth] as u32 });
        let own = &self.process().credentials;
        let is_own_change = [old[0], new[0]] == [own.user(); 2] && (new[1] == old[1] || own.is_in_group(new[1]));
        if own.has(CAP_CHOWN) || is_own_change || wanted == [-1; 2] { Ok(new) } else { errno(libc::EPERM) }
    }
}
