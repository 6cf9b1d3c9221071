//! Planted defects: bugs that are switched on one by one to prove that the simulator finds them.

use contract::plan::PlanError;
use std::collections::BTreeSet;

/// A defect that can be planted in a component.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DefectInfo {
    /// The id in a scenario file, for example `"P01"`.
    pub id: &'static str,
    /// What is wrong, in a few words.
    pub title: &'static str,
}

/// Declares the defects that can be planted in a component, and `Planted`: those that are switched on in one process.
///
/// A defect has an id, which scenario files and reports use, and a name, which the code uses. The name is optional.
/// Without the component's cargo feature `planted`, every defect is off and its branch compiles away.
///
/// ```ignore
/// defects! {
///     P01 LostOnCommit = "commit unlinks staging while failed records live in memory only",
/// }
///
/// if planted.has(Defect::LostOnCommit) {
///     return planted::unlink_staging(disk);
/// }
/// ```
#[macro_export]
macro_rules! defects {
    ($($id:ident $($name:ident)? = $title:literal $(,)?)+) => {
        /// The defects that can be planted in this component.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Defect {
            $(#[doc = $title] $id),+
        }

        impl Defect {
            /// All of them.
            pub const ALL: &'static [$crate::defects::DefectInfo] =
                &[$($crate::defects::DefectInfo { id: stringify!($id), title: $title }),+];

            $($crate::defect_name!($id $($name)? = $title);)+
        }

        /// Its id and its title.
        impl From<Defect> for (&'static str, &'static str) {
            fn from(defect: Defect) -> Self {
                let info = Defect::ALL[defect as usize];
                (info.id, info.title)
            }
        }

        /// The defects that are switched on in one process.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub struct Planted(u64);

        impl Planted {
            /// This component's defects among `wanted`. Ignores the ids of other components.
            ///
            /// # Errors
            /// If one is wanted and this build has none: a run that silently lacked its defect would prove nothing.
            pub fn among(
                wanted: &std::collections::BTreeSet<String>,
            ) -> ::core::result::Result<Self, $crate::contract::plan::PlanError> {
                $crate::defects::bits(Defect::ALL, wanted, cfg!(feature = "planted")).map(Planted)
            }

            /// Whether `defect` is switched on.
            pub const fn has(self, defect: Defect) -> bool {
                cfg!(feature = "planted") && self.0 & (1 << defect as u8) != 0
            }

            /// Exactly these, for tests.
            pub fn just(defects: &[Defect]) -> Self {
                Planted(defects.iter().fold(0, |bits, &defect| bits | 1 << defect as u8))
            }
        }

        impl $crate::config::Given for Planted {
            fn given(
                _: &'static str,
                _: $crate::config::Source,
                place: &$crate::config::Place<'_>,
            ) -> ::core::result::Result<Self, $crate::contract::plan::PlanError> {
                Planted::among(place.site.defects)
            }
        }
    };
}

/// Used by [`defects!`]: declares a defect's name, if it has one. The variant stays the id, so that both match.
#[doc(hidden)]
#[macro_export]
macro_rules! defect_name {
    ($id:ident = $title:literal) => {};
    ($id:ident $name:ident = $title:literal) => {
        #[doc = $title]
        #[allow(non_upper_case_globals, reason = "it is used like a variant")]
        pub const $name: Defect = Defect::$id;
    };
}

/// Used by [`defects!`]: returns a bit for each defect that is wanted.
///
/// # Errors
/// If one is wanted and defects are not `compiled_in`.
pub fn bits(all: &[DefectInfo], wanted: &BTreeSet<String>, compiled_in: bool) -> Result<u64, PlanError> {
    assert!(all.len() <= u64::BITS as usize, "a component has at most 64 defects");
    let mut bits = 0;
    for (index, defect) in all.iter().enumerate().filter(|(_, defect)| wanted.contains(defect.id)) {
        if !compiled_in {
            let id = defect.id;
            return Err(PlanError(format!("defect {id} is not compiled in: build with the feature `planted`")));
        }
        bits |= 1 << index;
    }
    Ok(bits)
}

#[cfg(test)]
mod tests {
    use super::{DefectInfo, bits};
    use std::collections::BTreeSet;

    const ALL: [DefectInfo; 3] =
        [DefectInfo { id: "P01", title: "" }, DefectInfo { id: "P02", title: "" }, DefectInfo { id: "P03", title: "" }];

    fn wanted(ids: &[&str]) -> BTreeSet<String> {
        ids.iter().map(|id| (*id).to_owned()).collect()
    }

    #[expect(dead_code, reason = "the test needs only a part of what the macro declares")]
    mod declared {
        crate::defects! { T01 Forgetful = "it has a name" T02 = "it has none" }
    }

    #[test]
    fn a_name_is_another_spelling_of_the_id() {
        use declared::Defect;
        let number = |defect| match defect {
            Defect::Forgetful => 1,
            Defect::T02 => 2,
        };
        assert_eq!([Defect::T01, Defect::Forgetful, Defect::T02].map(number), [1, 1, 2]);
        assert_eq!(format!("{:?}", Defect::Forgetful), "T01");
        assert_eq!(<(&str, &str)>::from(Defect::Forgetful), ("T01", "it has a name"));
    }

    #[test]
    fn each_wanted_defect_has_its_bit_and_others_are_not_our_business() {
        assert_eq!(bits(&ALL, &wanted(&["P03", "P01", "P31"]), true), Ok(0b101));
        assert_eq!(bits(&ALL, &wanted(&[]), true), Ok(0));
    }

    #[test]
    fn a_defect_that_is_not_compiled_in_is_refused() {
        let refused = bits(&ALL, &wanted(&["P01"]), false);
        assert!(refused.is_err_and(|error| error.0.contains("P01") && error.0.contains("feature `planted`")));
        assert_eq!(bits(&ALL, &wanted(&["P31"]), false), Ok(0));
    }
}
