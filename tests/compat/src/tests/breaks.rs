//! Each kind of breaking change, and the harmless changes that resemble them.

use super::Library;
use crate::interface::{self, Interface};

/// Compares two versions of `source`: where it has `«old|new»`, each takes its own part.
#[track_caller]
fn assert_breaks(source: &str, expected: &[&str]) {
    let (mut old, mut new) = (String::new(), String::new());
    for part in source.split(['«', '»']) {
        let (before, after) = part.split_once('|').unwrap_or((part, part));
        old += before;
        new += after;
    }
    assert_ne!(old, new);
    // Both versions share one library, because rustdoc spends nearly all of its time on the standard library.
    let mut both = Library::of(&[&format!("pub mod old {{ {old} }} pub mod new {{ {new} }}")]).interface();
    let [old, new] = ["a::old::", "a::new::"].map(|module| {
        let items = both.extract_if(.., |path, _| path.starts_with(module));
        items.map(|(path, item)| (path.replacen(module, "a::", 1), item)).collect::<Interface>()
    });
    assert!(both.keys().all(|path| ["a", "a::old", "a::new"].contains(&&**path)), "not compared: {both:?}");
    assert_eq!(interface::breaks(&old, &new), expected);
}

#[test]
fn an_exhaustive_type_cannot_grow() {
    assert_breaks(
        "pub enum E { A { x: u8, «|y: u8» }, «|B» }
         pub struct Private(pub u8, «|u8»);
         pub struct Public { pub x: u8, «|pub y: u8» }
         pub struct Unit«;|{}»",
        &[
            "a::E is no longer exhaustive with {A}",
            "a::E::A is no longer exhaustive with {x}",
            "a::Private is no longer exhaustive with (0)",
            "a::Public is no longer exhaustive with {x}",
            "a::Unit is no longer exhaustive with no fields",
        ],
    );
}

#[test]
fn an_exhaustive_type_cannot_become_non_exhaustive() {
    assert_breaks(
        "«|#[non_exhaustive]» pub enum E { «|#[non_exhaustive]» A } «|#[non_exhaustive]» pub struct S { pub x: u8 }",
        &[
            "a::E is no longer exhaustive with {A}",
            "a::E::A is no longer exhaustive with no fields",
            "a::S is no longer exhaustive with {x}",
        ],
    );
}

#[test]
fn discriminants_must_stay() {
    assert_breaks(
        "pub enum E { «A, B|B, A» } pub enum F { A = «1|2» }",
        &["a::E is no longer exhaustive with {A, B}", "a::F is no longer exhaustive with {A = 1}"],
    );
}

#[test]
fn trait_impls_must_stay() {
    assert_breaks(
        "«#[derive(Clone)]|» pub struct S;
         «impl From<S> for u8 { fn from(_: S) -> u8 { 0 } }|»
         pub trait T {} impl<A: «Clone|Copy»> T for Vec<A> {}",
        &[
            "a::S no longer has impl From<S> for u8",
            "a::S no longer implements Clone",
            "a::T no longer has impl T for Vec<A> where A: Clone",
        ],
    );
}

#[test]
fn auto_traits_must_stay() {
    assert_breaks(
        "pub struct S(«u8|*const u8»);",
        &["a::S no longer implements Send", "a::S no longer implements Sync"],
    );
}

#[test]
fn a_trait_cannot_require_more() {
    assert_breaks(
        "pub «|unsafe» trait T: Sized «|+ Send» { fn old()«{}|;» «|fn new(); type A; const B: u8;» }",
        &[
            "a::T now requires `T: Send`",
            "a::T now requires `const B`",
            "a::T now requires `fn new`",
            "a::T now requires `fn old`",
            "a::T now requires `type A`",
            "a::T now requires `unsafe`",
        ],
    );
}

#[test]
fn a_trait_cannot_lose_bounds() {
    assert_breaks(
        "pub trait T«: Send|» { type A«: Clone|»; fn f<B«: Copy|»>(); }",
        &[
            "a::T no longer declares `T: Send`",
            "a::T::A no longer declares `A: Clone`",
            "a::T::f() no longer declares `B: Copy`",
        ],
    );
}

#[test]
fn a_trait_must_stay_dyn_compatible() {
    assert_breaks("pub trait T { «|fn f<A>(&self) {}» }", &["a::T is no longer dyn compatible"]);
}

#[test]
fn generic_parameters_must_stay() {
    assert_breaks(
        "pub struct D<A« = u8|»>(A); pub struct S«(u8)|<'a>(&'a u8)»; pub fn f<A«|, const N: usize»>() {}",
        &[
            "a::D changed from `struct <A = u8>` to `struct <A>`",
            "a::S changed from `struct` to `struct '_`",
            "a::f() changed from `fn<A>() -> ()` to `fn<A, const N: usize>() -> ()`",
        ],
    );
}

#[test]
fn bounds_cannot_tighten() {
    assert_breaks(
        "pub struct S<A>(A); impl<A«|: Copy»> S<A> { pub fn m() {} }
         pub fn f<A«: ?Sized|»>() «|where A: 'static» {}
         pub fn g(_: impl Copy «|+ Send») {}
         pub fn h(_: &«|'static» str) {}",
        &[
            "a::S<A>::m() now requires `A: Copy`",
            "a::f() no longer declares `A: ?Sized`",
            "a::f() now requires `A: 'static`",
            "a::g() changed from `fn(impl Copy) -> ()` to `fn(impl Copy + Send) -> ()`",
            "a::h() changed from `fn(&str) -> ()` to `fn(&'static str) -> ()`",
        ],
    );
}

#[test]
fn functions_must_stay_callable_in_the_same_way() {
    assert_breaks(
        "pub struct S; impl S { pub fn m(«&self|_: &S») {} }
         pub «const|» fn f() {} pub «|unsafe» fn g() {} pub «|async» fn h() {}",
        &[
            "a::S::m() no longer takes self",
            "a::f() is no longer const",
            "a::g() now requires `unsafe`",
            "a::h() changed from `fn() -> ()` to `async fn() -> ()`",
        ],
    );
}

#[test]
fn a_new_item_cannot_shadow_a_released_one() {
    assert_breaks(
        "mod m { pub const C: u8 = 0; } pub use m::*; «|pub const C: u16 = 0;»",
        &["a::C changed from `u8` to `u16`"],
    );
}

#[test]
fn harmless_changes_are_accepted() {
    assert_breaks(
        "#[non_exhaustive] pub enum E { #[non_exhaustive] A { «|x: u8» }, «|B» }
         «|#[derive(Clone)] #[non_exhaustive]» pub struct S { private: «*const u8|u8», «|pub y: u8» }
         pub struct Reordered { «pub a: u8, pub b: u8|pub b: u8, pub a: u8» }
         pub trait T { fn f(&self)«;|{} fn g(&self) {}» }
         impl<A«: Copy|»> T for Vec<A> { fn f(&self) {} }
         pub «unsafe|const» fn f<A«: Copy + Send|»>() «|where A: Copy» {}
         «mod m { pub trait Private {} impl Private for super::S {} }|»
         «struct Private; impl From<Vec<Private>> for S { fn from(_: Vec<Private>) -> S { loop {} } }|»",
        &[],
    );
}

#[test]
fn a_projection_counts_as_its_type() {
    assert_breaks(
        "pub trait T { type A; } pub struct S; impl T for S { type A = u8; }
         pub type Same = «u8|<S as T>::A»; pub type Other = «u16|<S as T>::A»;",
        &["a::Other changed from `u16` to `u8`"],
    );
}

#[test]
fn an_internal_module_may_change_unless_its_item_is_offered_elsewhere() {
    assert_breaks(
        "pub mod internal { «pub fn f() {}|» pub const C: «u8|u16» = 0; } pub use internal::C;",
        &["a::C changed from `u8` to `u16`"],
    );
}

#[test]
fn an_item_that_is_documented_as_internal_may_change() {
    assert_breaks(
        "«/// Does it.\n///\n/// Internal.\npub fn f() {}|» «|/// Internal.\n»pub fn g() {}",
        &["a::g() was removed"],
    );
}
