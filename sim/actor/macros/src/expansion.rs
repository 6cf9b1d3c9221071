//! The declarations for an entity. They reach the framework through the module `entity`, which comes with the attribute.

use crate::Arguments;
use crate::handler::{Handler, Role};
use heck::ToUpperCamelCase;
use proc_macro2::TokenStream;
use quote::{ToTokens, format_ident, quote, quote_spanned};
use syn::ext::IdentExt;
use syn::spanned::Spanned;
use syn::{Error, ImplItem, ItemImpl, Type, parse_quote};

struct Expansion<'e> {
    entity: &'e Type,
    arguments: &'e Arguments,
    /// After a slip no handler is called, so that it stays the only error.
    has_slipped: bool,
    declarations: TokenStream,
    /// The event comes first.
    parts: Vec<TokenStream>,
    report: Option<TokenStream>,
}

pub fn expand(arguments: syn::Result<Arguments>, mut block: ItemImpl) -> TokenStream {
    let mut slips = Vec::new();
    let arguments = arguments.unwrap_or_else(|slip| {
        slips.push(slip);
        Arguments { name: parse_quote!("entity"), key: parse_quote!(u64), config: None, was: None }
    });
    let handlers = Vec::from_iter(functions(&mut block).filter_map(|function| Handler::read(function, &mut slips)));
    if slips.is_empty() && !handlers.iter().any(|handler| matches!(handler.role, Role::Apply { .. })) {
        slips.push(Error::new(block.self_ty.span(), "an entity needs `fn apply(&mut self, event: Event)`"));
    }
    if !slips.is_empty() {
        block.attrs.push(parse_quote!(#[allow(warnings)]));
        functions(&mut block).for_each(|function| function.block = parse_quote!({ loop {} }));
    }
    let (entity, has_slipped, declarations) = (&*block.self_ty, !slips.is_empty(), TokenStream::new());
    let mut expansion =
        Expansion { entity, arguments: &arguments, has_slipped, declarations, parts: Vec::new(), report: None };
    handlers.iter().for_each(|handler| expansion.add(handler));
    let (declared, slips) = (expansion.finish(), slips.into_iter().map(Error::into_compile_error));
    quote!(#(#slips)* #block #declared)
}

fn functions(block: &mut ItemImpl) -> impl Iterator<Item = &mut syn::ImplItemFn> {
    block.items.iter_mut().filter_map(|item| if let ImplItem::Fn(function) = item { Some(function) } else { None })
}

impl Expansion<'_> {
    fn add(&mut self, handler: &Handler) {
        let (entity, name) = (self.entity, &handler.name);
        match &handler.role {
            Role::Apply { event } => {
                self.parts.insert(0, quote_spanned!(event.span()=> entity::Part::event::<#event>()));
                self.declarations.extend(quote! {
                    impl entity::Applies<#event> for #entity {
                        fn apply_event(&mut self, event: #event) {
                            self.apply(event);
                        }
                    }
                });
            }
            Role::Report => {
                self.report = Some(quote_spanned! {name.span()=>
                    fn reported(&self, key: &Self::Key) -> ::core::option::Option<entity::Fact> {
                        ::core::option::Option::Some(entity::Facts::into_fact(self.report(key)))
                    }
                });
            }
            Role::Reply { request } => {
                let call = self.call(handler, &quote!(this, request, reply));
                self.parts.push(quote_spanned!(request.span()=> <#request as entity::Outgoing<#entity>>::PART));
                self.declarations.extend(quote! {
                    impl entity::Hears<#request> for #entity {
                        fn hear(this: &mut entity::This<'_, Self>, request: #request, reply: <#request as entity::Question>::Answer) {
                            #call
                        }
                    }
                });
            }
            Role::Request { is_query } => self.add_request(handler, *is_query),
            Role::Reminder => self.add_reminder(handler),
        }
    }

    fn add_request(&mut self, handler: &Handler, is_query: bool) {
        let (entity, Arguments { key, .. }, Handler { docs, reply, .. }) = (self.entity, self.arguments, handler);
        let (request, protocol, (names, types)) = (type_of(handler), self.protocol(handler), fields_of(handler));
        let [answer, call, result, relayed] =
            ["answer", "call", "result", "relayed"].map(|end| format!("{protocol}.{end}"));
        let first = if is_query { quote!(&**this) } else { quote!(this) };
        let handle = self.call(handler, &quote!(#first, #(self.#names),*));
        let about = format!("A request to [`{}::{}`].", entity.to_token_stream(), handler.name.unraw());
        self.parts.push(quote!(entity::Part::request::<#request>()));
        self.declarations.extend(quote! {
            #[doc = #about]
            #[doc = ""]
            #(#docs)*
            #[derive(Clone, Debug, ::serde::Serialize, ::serde::Deserialize)]
            #[allow(missing_docs)]
            pub struct #request {
                pub key: #key,
                #(pub #names: #types),*
            }

            impl entity::Question for #request {
                type Answer = #reply;
                const ASKED: &'static str = #protocol;
                const ANSWERED: &'static str = #answer;
            }

            impl entity::Addressed for #request {
                type Entity = #entity;
                const CALL: &'static str = #call;
                const RESULT: &'static str = #result;
                const RELAYED: &'static str = #relayed;
                const IS_QUERY: bool = #is_query;

                fn key(&self) -> &#key {
                    &self.key
                }

                fn handle(self, this: &mut entity::This<'_, #entity>) -> #reply {
                    #handle
                }
            }

            impl<E: entity::Hears<#request>> entity::Outgoing<E> for #request {
                const PART: entity::Part<E> = entity::Part::call::<#request>();
            }
        });
    }

    fn add_reminder(&mut self, handler: &Handler) {
        let (entity, reminder, protocol) = (self.entity, type_of(handler), self.protocol(handler));
        let (names, types) = fields_of(handler);
        let handle = self.call(handler, &quote!(this, #(self.#names),*));
        self.parts.push(quote!(entity::Part::reminder::<#reminder>()));
        self.declarations.extend(quote! {
            #[derive(Debug, ::serde::Serialize, ::serde::Deserialize)]
            struct #reminder { #(#names: #types),* }

            impl entity::Reminder<#entity> for #reminder {
                const NAME: &'static str = #protocol;

                fn handle(self, this: &mut entity::This<'_, #entity>) {
                    #handle
                }
            }
        });
    }

    fn protocol(&self, handler: &Handler) -> String {
        format!("{}.{}/1", self.arguments.name.value(), handler.name.unraw())
    }

    fn call(&self, Handler { name, .. }: &Handler, arguments: &TokenStream) -> TokenStream {
        let entity = self.entity;
        if self.has_slipped { quote!(let _ = (#arguments); loop {}) } else { quote!(<#entity>::#name(#arguments)) }
    }

    fn finish(self) -> TokenStream {
        let Expansion { entity, arguments: Arguments { name, key, config, was }, declarations, parts, report, .. } =
            self;
        let config = config.clone().unwrap_or_else(|| parse_quote!(()));
        let (journal, was) = (format!("{}.journal1", name.value()), was.iter());
        quote! {
            #declarations

            impl entity::Entity for #entity {
                type Key = #key;
                type Config = #config;
                const NAME: &'static str = #name;
                const JOURNAL: &'static str = #journal;
                const PARTS: &'static [entity::Part<Self>] = &[#(#parts),*];
                #(const FORMER: ::core::option::Option<entity::Former<Self>> = Some(entity::Former::of::<#was>());)*
                #report
            }
        }
    }
}

fn type_of(handler: &Handler) -> syn::Ident {
    format_ident!("{}", handler.name.unraw().to_string().to_upper_camel_case(), span = handler.name.span())
}

fn fields_of(handler: &Handler) -> (Vec<&syn::Ident>, Vec<&Type>) {
    handler.fields.iter().map(|(name, kind)| (name, kind)).unzip()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_slip_is_one_error_with_its_remedy() {
        for (handler, remedy) in [
            (
                quote!(
                    pub fn add(&mut self) {
                        self.0 += 1;
                    }
                ),
                "this.persist(event)",
            ),
            (
                quote!(
                    pub async fn add(this: &mut This<Self>) {}
                ),
                "remove `async`",
            ),
            (
                quote!(
                    pub fn add<T>(this: &mut This<Self>, amount: T) {}
                ),
                "remove its generic parameters",
            ),
            (
                quote!(
                    pub fn add(this: &mut This<Self>, key: u64) {}
                ),
                "this.key()",
            ),
            (
                quote!(
                    pub fn add(this: &mut This<Self>, why: &str) {}
                ),
                "take an owned type",
            ),
            (
                quote!(
                    #[reply]
                    fn added(this: &mut This<Self>, sum: u64) {}
                ),
                "and then its reply",
            ),
        ] {
            let block = parse_quote!(impl Counter { fn apply(&mut self, amount: u64) {} #handler });
            let expanded = expand(syn::parse2(quote!("counter", key = u64)), block).to_string();
            assert!(expanded.matches("compile_error").count() == 1 && expanded.contains(remedy), "{expanded}");
        }
    }
}
