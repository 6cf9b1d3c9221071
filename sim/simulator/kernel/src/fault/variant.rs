//! Variants: faults that a scenario file asks for with `kind` and `variant`.

use super::catalogue::FaultKind;

macro_rules! variants {
    ($($variant:ident($kind:ident, $name:literal): $about:literal,)*) => {
        /// A fault with an effect of its own. It has the keys and defaults of its kind, and reports count it as that kind.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum FaultVariant {
            $(#[doc = $about] $variant,)*
        }

        impl FaultVariant {
            /// Every variant.
            pub const ALL: &[FaultVariant] = &[$(FaultVariant::$variant),*];

            /// The kind that it belongs to.
            pub fn kind(self) -> FaultKind {
                [$(FaultKind::$kind),*][self as usize]
            }

            /// The value of `variant` in scenario files: one word.
            pub fn name(self) -> &'static str {
                [$($name),*][self as usize]
            }

            /// A one-line description.
            pub fn about(self) -> &'static str {
                [$($about),*][self as usize]
            }
        }
    };
}

// Append new ones. The compiler then asks for their effect in `World::apply_variant`.
variants! {
    Inbound(OneWayPartition, "inbound"): "a node can send, but receives nothing",
    Outbound(OneWayPartition, "outbound"): "a node can receive, but what it sends is lost",
    DnsFailure(Partition, "dns_failure"): "a node's name lookups fail, while its links work",
    Sigterm(ProcessCrash, "sigterm"): "a process is asked to stop, and is killed unless it does within its grace period",
    Unreachable(Partition, "unreachable"): "a node is cut off, and connections to it fail with EHOSTUNREACH",
    Stays(VersionSkew, "stays"): "a node runs another build for good, and the other targets follow when the faults end",
    Child(ProcessCrash, "child"): "only the child process that ran last is killed, if the program has any",
    Recreate(ProcessCrash, "recreate"): "a container is stopped and replaced; only its volumes stay, and its address changes",
    LateStart(Pause, "late_start"): "a container's program first starts late, while those that await only its start go on",
}

impl FaultVariant {
    /// Whether it has an effect only on a role with an image.
    pub fn needs_container(self) -> bool {
        matches!(self, FaultVariant::Recreate | FaultVariant::LateStart)
    }
}

impl FaultKind {
    /// The variants of this kind.
    pub fn variants(self) -> impl Iterator<Item = FaultVariant> {
        FaultVariant::ALL.iter().copied().filter(move |variant| variant.kind() == self)
    }

    /// The variant of this kind with that name.
    pub fn variant(self, name: &str) -> Option<FaultVariant> {
        self.variants().find(|variant| variant.name() == name)
    }
}
