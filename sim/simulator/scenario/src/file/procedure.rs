//! The values of `action` in an `[[operator]]` table.

/// Declares each procedure with its name in scenario files and its description.
macro_rules! procedures {
    ($($variant:ident($name:literal): $about:literal,)*) => {
        /// What an operator does, on purpose or by mistake.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Procedure {
            $(#[doc = $about] $variant,)*
        }

        impl Procedure {
            /// Every procedure, with its name in scenario files.
            pub const ALL: &[(&str, Procedure)] = &[$(($name, Procedure::$variant)),*];

            /// A one-line description.
            pub fn about(self) -> &'static str {
                [$($about),*][self as usize]
            }
        }
    };
}

// Append new ones. The compiler then asks for their steps in `operator/step.rs`.
procedures! {
    Stop("stop"): "the operator stops nodes and starts them again",
    RollingRestart("rolling_restart"): "the operator restarts nodes one by one",
    ReplaceDisk("replace_disk"): "the operator gives nodes empty disks, one by one",
    Reconfigure("reconfigure"): "the operator restarts nodes with other settings",
    Backup("backup"): "the operator stops nodes and copies their files",
    Restore("restore"): "the operator starts nodes on their latest backup",
    Run("run"): "the operator runs a command",
    FillDisk("fill_disk"): "disks are full, and only deleting data makes room",
    MissingVolume("missing_volume"): "the operator starts nodes without their volumes for a while",
    ForeignVolume("foreign_volume"): "the operator starts nodes on the wrong volumes for a while",
    MixedRestore("mixed_restore"): "the operator restores nodes from two different backups",
}

impl Procedure {
    /// Its name in scenario files.
    pub fn name(self) -> &'static str {
        Procedure::ALL[self as usize].0
    }

    /// The procedure with that name.
    pub fn named(name: &str) -> Option<Procedure> {
        Procedure::ALL.iter().find(|(known, _)| *known == name).map(|(_, procedure)| *procedure)
    }

    /// Whether its table may have this key. Without `scope`, an occurrence has all targets.
    pub(crate) fn takes(self, key: &str) -> bool {
        use Procedure as P;
        match key {
            "scope" => !matches!(self, P::RollingRestart | P::Reconfigure | P::Backup | P::Restore | P::MixedRestore),
            "set" => self == P::Reconfigure,
            "check" | "grace" => self != P::FillDisk,
            "free" | "permanent" => self == P::FillDisk,
            "from" => self == P::ForeignVolume,
            "admission" => matches!(self, P::MissingVolume | P::ForeignVolume | P::MixedRestore),
            _ => true,
        }
    }

    /// The fact of an occurrence that is due.
    pub fn asked(self) -> String {
        format!("operator.{}.asked", self.name())
    }

    /// The fact of an occurrence that was carried out.
    pub fn done(self) -> String {
        format!("operator.{}.done", self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tables_follow_the_order_of_the_variants() {
        for (name, procedure) in Procedure::ALL {
            assert_eq!(procedure.name(), *name);
        }
    }
}
