//! The attribute that declares an entity. `handler` reads the functions of its `impl` block, and `expansion` declares what
//! the framework needs to know about them.

mod expansion;
mod handler;

use proc_macro::TokenStream;
use syn::parse::{Parse, ParseStream};
use syn::{Error, Ident, ItemImpl, LitStr, Token, Type};

/// Declares an entity: `#[entity("order", key = u64)]`, above the `impl` block of a struct.
///
/// The name is that of its process, its journal and its requests, so it never changes. `config = Type` gives its handlers a
/// configuration. `was = Type` names the struct as an earlier build has stored it, which `From` converts.
///
/// | in the block | is |
/// |---|---|
/// | `fn apply(&mut self, event: Event)` | the only code that changes the fields. A restart runs it again |
/// | `pub fn hold(this: &mut This<Self>, order: u64) -> bool` | the handler of the request `Hold { key, order }`, which this declares |
/// | `pub fn left(&self) -> u32` | the same for a query, which stores nothing |
/// | `#[reply] fn held(this: &mut This<Self>, request: Hold, reply: bool)` | the handler of the reply to a call or an effect |
/// | `#[reminder] fn expire(this: &mut This<Self>)` | the handler of the reminder `Expire {}`, which this declares |
/// | `fn report(&self, key: &u64) -> Fact` | a fact for oracles, after each commit of a handler and after each restart |
#[proc_macro_attribute]
pub fn entity(arguments: TokenStream, block: TokenStream) -> TokenStream {
    let misplaced =
        |error: Error| Error::new(error.span(), "write `#[entity(..)]` above the `impl` block of the struct");
    let expanded = syn::parse::<ItemImpl>(block.clone()).map_err(misplaced);
    match expanded.map(|block| expansion::expand(syn::parse(arguments), block)) {
        Ok(tokens) => tokens.into(),
        Err(error) => TokenStream::from_iter([error.into_compile_error().into(), block]),
    }
}

struct Arguments {
    name: LitStr,
    key: Type,
    config: Option<Type>,
    was: Option<Type>,
}

impl Parse for Arguments {
    fn parse(input: ParseStream<'_>) -> syn::Result<Self> {
        const USAGE: &str = r#"write `#[entity("name", key = Type)]`, and perhaps add `config = Type` or `was = Type`"#;
        let name: LitStr = input.parse().map_err(|error| Error::new(error.span(), USAGE))?;
        let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
        if !(1..=48).contains(&name.value().len()) || !name.value().chars().all(is_plain) {
            return Err(Error::new(name.span(), "the name of an entity has 1 to 48 of a-z, 0-9 and `_`"));
        }
        let [mut key, mut config, mut was] = [None, None, None];
        while input.parse::<Option<Token![,]>>()?.is_some() && !input.is_empty() {
            let word: Ident = input.parse()?;
            let slot = match &*word.to_string() {
                "key" => &mut key,
                "config" => &mut config,
                "was" => &mut was,
                _ => return Err(Error::new(word.span(), USAGE)),
            };
            input.parse::<Token![=]>()?;
            *slot = Some(input.parse()?);
        }
        Ok(Arguments { key: key.ok_or_else(|| Error::new(name.span(), USAGE))?, name, config, was })
    }
}
