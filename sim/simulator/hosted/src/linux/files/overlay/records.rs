//! How the disk keeps the overlay's records. Each is a name in a hidden directory, so no damage to data can change it.

use crate::layout::Layout;

pub const RECORDS_FOLDER: &str = ".stormproof-overlay";

/// The lower layer no longer shows the entry at `lower` by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    pub lower: String,
    pub stand_in: Option<StandIn>,
}

/// The inode that has taken the place of an entry of the lower layer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StandIn {
    /// Its number on the disk.
    pub inode: u64,
    /// Whether it is an empty file that shows the entry's contents, or the target of that link.
    pub borrows: bool,
}

impl Record {
    /// On a shared disk, all users have the same name for an entry of a shared volume.
    pub fn path(&self, layout: &Layout) -> String {
        let lower = layout.stored(&self.lower).replace('%', "%p").replace('/', "%s");
        match self.stand_in {
            Some(StandIn { inode, borrows: true }) => format!("{RECORDS_FOLDER}/borrowed.{inode}.{lower}"),
            Some(StandIn { inode, borrows: false }) => format!("{RECORDS_FOLDER}/copied.{inode}.{lower}"),
            None => format!("{RECORDS_FOLDER}/gone..{lower}"),
        }
    }

    pub fn from_name(name: &str, layout: &Layout) -> Option<Record> {
        let (kind, rest) = name.split_once('.')?;
        let (inode, lower) = rest.split_once('.')?;
        let stand_in = match kind {
            "borrowed" | "copied" => Some(StandIn { inode: inode.parse().ok()?, borrows: kind == "borrowed" }),
            "gone" => None,
            _ => return None,
        };
        Some(Record { lower: layout.shown(lower.replace("%s", "/").replace("%p", "%")), stand_in })
    }
}

/// The path that the record with this name is about.
pub fn lower_path_in(name: &str, layout: &Layout) -> Option<String> {
    Some(Record::from_name(name, layout)?.lower)
}

/// Any name can be read, and a record that it gives is stored as itself.
pub fn fuzz_record(bytes: &[u8]) {
    let layout = &Layout::default();
    if let Some(record) = Record::from_name(&String::from_utf8_lossy(bytes), layout) {
        assert_eq!(Record::from_name(&record.path(layout)[RECORDS_FOLDER.len() + 1..], layout), Some(record));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outside::Random;

    #[test]
    fn any_record_comes_back_unchanged() {
        let parts = ["a", "/", "%", "s", "p", ".", "7", "é"];
        let (mut random, layout) = (Random(0), &Layout::default());
        for _ in 0..2_000 {
            let lower = [(); 5].map(|()| parts[random.below(parts.len())]).concat();
            assert_eq!(Record::from_name(&lower, layout), None);
            let stand_in = StandIn { inode: random.bits(), borrows: random.one_in(2) };
            let record = Record { lower, stand_in: (!random.one_in(3)).then_some(stand_in) };
            let path = record.path(layout);
            let (folder, name) = path.rsplit_once('/').unwrap();
            assert_eq!((folder, Record::from_name(name, layout)), (RECORDS_FOLDER, Some(record)));
        }
    }
}
