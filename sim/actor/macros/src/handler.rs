//! What each function of an entity is for.

use syn::spanned::Spanned;
use syn::{Attribute, Error, FnArg, Ident, ImplItemFn, Pat, ReturnType, Type, Visibility, parse_quote};

pub enum Role {
    Apply { event: Type },
    Report,
    Request { is_query: bool },
    Reply { request: Type },
    Reminder,
}

pub struct Handler {
    pub role: Role,
    pub name: Ident,
    pub docs: Vec<Attribute>,
    /// The parameters after the first.
    pub fields: Vec<(Ident, Type)>,
    pub reply: Type,
}

enum First {
    Shared,
    Mutable,
    This,
    Other,
}

impl Handler {
    /// `None` for an ordinary function. Removes the function's marker. After a slip it is the handler that was meant, so
    /// that its callers have no errors of their own.
    pub fn read(function: &mut ImplItemFn, slips: &mut Vec<Error>) -> Option<Handler> {
        let mut has = |marker: &str| function.attrs.extract_if(.., |it| it.path().is_ident(marker)).count() > 0;
        let (is_reply, is_reminder) = (has("reply"), has("reminder"));
        let (name, first, fields) = (function.sig.ident.clone(), first_of(function), fields_of(function));
        let is_public = !matches!(function.vis, Visibility::Inherited);
        let mut slip = |message: &str| slips.push(Error::new(name.span(), message));
        let role = match (&*name.to_string(), &first, &fields[..]) {
            (_, First::This, [(_, request), _]) if is_reply => Role::Reply { request: request.clone() },
            _ if is_reply => {
                slip("a `#[reply]` takes `this: &mut This<Self>`, then the call or the effect, and then its reply");
                return None;
            }
            _ if is_reminder => Role::Reminder,
            ("apply", First::Mutable, [(_, event)]) => Role::Apply { event: event.clone() },
            ("apply", ..) => {
                slip("write `fn apply(&mut self, event: Event)`");
                return None;
            }
            ("report", First::Shared, [_]) if !is_public => Role::Report,
            (_, First::Shared, _) if is_public => Role::Request { is_query: true },
            (_, First::This | First::Mutable, _) if is_public => Role::Request { is_query: false },
            _ => return None,
        };
        if matches!(role, Role::Request { is_query: false } | Role::Reminder) && !matches!(first, First::This) {
            slip(
                "a crash would undo a change of `self`: take `this: &mut This<Self>`, and change the fields with \
                 `this.persist(event)`",
            );
        } else if function.sig.asyncness.is_some() {
            slip(
                "a handler cannot wait: remove `async`, start the work with `this.call` or `this.effect`, and add a `#[reply]`",
            );
        } else if !function.sig.generics.params.is_empty() {
            slip("a handler declares one type of request: remove its generic parameters");
        }
        let mut fields = fields;
        if matches!(role, Role::Request { .. } | Role::Reminder) {
            check_fields(&role, &mut fields, slips);
        }
        let docs = function.attrs.iter().filter(|it| it.path().is_ident("doc")).cloned().collect();
        let reply =
            if let ReturnType::Type(_, reply) = &function.sig.output { (**reply).clone() } else { parse_quote!(()) };
        Some(Handler { role, name, docs, fields, reply })
    }
}

fn check_fields(role: &Role, fields: &mut Vec<(Ident, Type)>, slips: &mut Vec<Error>) {
    for (name, _) in fields.extract_if(.., |(name, _)| name == "key" && matches!(role, Role::Request { .. })) {
        slips.push(Error::new(name.span(), "each request has the field `key` already: read it with `this.key()`"));
    }
    for (_, kind) in fields.iter_mut().filter(|(_, kind)| matches!(kind, Type::Reference(_))) {
        slips.push(Error::new(
            kind.span(),
            "a request is sent and stored: take an owned type, such as `String` or `Vec`",
        ));
        *kind = parse_quote!(String);
    }
}

fn first_of(function: &ImplItemFn) -> First {
    let is_this = |kind: &Type| match kind {
        Type::Path(path) => path.path.segments.last().is_some_and(|last| last.ident == "This"),
        _ => false,
    };
    match function.sig.inputs.first() {
        Some(FnArg::Receiver(receiver)) if quote::quote!(#receiver).into_iter().any(|it| it.to_string() == "mut") => {
            First::Mutable
        }
        Some(FnArg::Receiver(_)) => First::Shared,
        Some(FnArg::Typed(first)) if matches!(&*first.ty, Type::Reference(it) if is_this(&it.elem)) => First::This,
        _ => First::Other,
    }
}

/// A parameter without a plain name is numbered.
fn fields_of(function: &ImplItemFn) -> Vec<(Ident, Type)> {
    let typed = function.sig.inputs.iter().enumerate().skip(1).filter_map(|(nth, input)| match input {
        FnArg::Typed(input) => Some((nth, input)),
        FnArg::Receiver(_) => None,
    });
    let name = |nth: usize, pattern: &Pat| match pattern {
        Pat::Ident(plain) => plain.ident.clone(),
        other => Ident::new(&format!("field{nth}"), other.span()),
    };
    typed.map(|(nth, input)| (name(nth, &input.pat), (*input.ty).clone())).collect()
}
