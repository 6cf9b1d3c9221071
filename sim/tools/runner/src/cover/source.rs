//! Parses a Rust file, says which of its code is the system's, and inserts text into it.

use std::ops::Range;
use syn::spanned::Spanned;
use syn::{Attribute, Expr, Item, Stmt};

/// A parsed file.
pub struct Source<'t> {
    text: &'t str,
    /// The bytes before what was parsed: a byte order mark, or a line that begins with `#!`.
    skipped: usize,
    pub syntax: syn::File,
}

impl<'t> Source<'t> {
    pub fn parse(text: &'t str) -> syn::Result<Source<'t>> {
        let syntax = syn::parse_file(text)?;
        let mark = text.len() - text.trim_prefix('\u{feff}').len();
        Ok(Source { text, skipped: mark + syntax.shebang.as_ref().map_or(0, String::len), syntax })
    }

    pub fn bytes(&self, node: &impl Spanned) -> Range<usize> {
        let Range { start, end } = node.span().byte_range();
        start + self.skipped..end + self.skipped
    }

    pub fn text(&self, node: &impl Spanned) -> &'t str {
        self.slice(self.bytes(node))
    }

    pub fn slice(&self, bytes: Range<usize>) -> &'t str {
        &self.text[bytes]
    }

    /// Whether a condition asks for a planted defect, which sound scenarios never switch on.
    pub fn is_planted(&self, condition: &Expr) -> bool {
        let text = self.text(condition);
        text.contains("Defect::") && !text.contains("||") && !text.starts_with('!')
    }
}

/// The message for a file that is not Rust.
pub fn syntax_error(path: &str, error: &syn::Error) -> String {
    format!("{path}:{}: {error}; correct the file, or leave it out with --skip", error.span().start().line)
}

pub fn line(node: &impl Spanned) -> u32 {
    node.span().start().line as u32
}

pub fn last_line(node: &impl Spanned) -> u32 {
    node.span().end().line as u32
}

/// Code on one line, for a report.
pub fn excerpt(code: &str) -> String {
    const CHARACTERS_MAX: usize = 100;
    let mut text = code.split_whitespace().collect::<Vec<_>>().join(" ");
    if let Some((cut, _)) = text.char_indices().nth(CHARACTERS_MAX) {
        text.replace_range(cut.., "...");
    }
    text
}

/// Whether code with these attributes is a test, or may be missing from a build.
pub fn is_conditional(attributes: &[Attribute]) -> bool {
    let name = |attribute: &Attribute| attribute.path().segments.last().map(|it| it.ident.to_string());
    attributes.iter().filter_map(name).any(|name| name == "cfg" || name == "test")
}

/// Whether an item may hold code of the system that runs: it is no test, oracle or constant.
pub fn is_system(item: &Item) -> bool {
    match item {
        Item::Fn(it) => !is_conditional(&it.attrs) && it.sig.constness.is_none(),
        Item::Mod(it) => !is_conditional(&it.attrs),
        Item::Trait(it) => !is_conditional(&it.attrs),
        Item::Impl(it) => {
            let implemented = it.trait_.as_ref().and_then(|(path, _)| path.segments.last());
            !is_conditional(&it.attrs) && !implemented.is_some_and(|it| it.ident == "Oracle" || it.ident == "DynOracle")
        }
        _ => false,
    }
}

/// Whether code does nothing but panic. No run should reach it.
pub fn only_panics(code: &Expr) -> bool {
    match code {
        Expr::Macro(it) => is_panic(&it.mac),
        Expr::Block(it) => block_only_panics(&it.block),
        _ => false,
    }
}

pub fn block_only_panics(block: &syn::Block) -> bool {
    match &block.stmts[..] {
        [Stmt::Macro(it)] => is_panic(&it.mac),
        [Stmt::Expr(it, _)] => only_panics(it),
        _ => false,
    }
}

fn is_panic(call: &syn::Macro) -> bool {
    ["panic", "unreachable"].iter().any(|name| call.path.is_ident(name))
}

/// The condition of a match arm.
pub fn guard(pattern: &syn::Pat) -> Option<&Expr> {
    if let syn::Pat::Guard(it) = pattern { Some(&it.guard) } else { None }
}

/// The methods of a visitor that pass each function of the system to its method `function`. They skip syntax whose
/// expressions are all constant, and so cannot call a probe.
macro_rules! visit_system_functions {
    () => {
        fn visit_item(&mut self, item: &syn::Item) {
            match item {
                _ if !source::is_system(item) => {}
                syn::Item::Fn(function) => self.function(&function.sig.ident, &function.block),
                _ => syn::visit::visit_item(self, item),
            }
        }

        fn visit_impl_item(&mut self, item: &syn::ImplItem) {
            let syn::ImplItem::Fn(method) = item else { return };
            if !source::is_conditional(&method.attrs) && method.sig.constness.is_none() {
                self.function(&method.sig.ident, &method.block);
            }
        }

        fn visit_trait_item(&mut self, item: &syn::TraitItem) {
            let syn::TraitItem::Fn(syn::TraitItemFn { attrs, sig, default: Some(body), .. }) = item else { return };
            if !source::is_conditional(attrs) {
                self.function(&sig.ident, body);
            }
        }

        fn visit_pat(&mut self, pattern: &syn::Pat) {
            if let Some(guard) = source::guard(pattern) {
                self.visit_expr(guard);
            }
        }

        fn visit_attribute(&mut self, _: &syn::Attribute) {}
        fn visit_generic_argument(&mut self, _: &syn::GenericArgument) {}
        fn visit_generics(&mut self, _: &syn::Generics) {}
        fn visit_type(&mut self, _: &syn::Type) {}
    };
}
pub(crate) use visit_system_functions;

/// Texts to insert into a file. Those at the same place keep the order in which they were added.
#[derive(Default)]
pub struct Insertions(Vec<(usize, String)>);

impl Insertions {
    pub fn add(&mut self, at: usize, text: impl Into<String>) {
        self.0.push((at, text.into()));
    }

    pub fn apply(mut self, text: &str) -> String {
        self.0.sort_by_key(|(at, _)| *at);
        let mut changed = String::new();
        let mut copied = 0;
        for (at, inserted) in self.0 {
            assert!(!inserted.contains('\n'), "the copy keeps the line numbers");
            changed += &text[copied..at];
            changed += &inserted;
            copied = at;
        }
        changed + &text[copied..]
    }
}
