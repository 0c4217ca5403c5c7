//! The attribute `boxed`, which keeps an async function from being compiled in every crate that awaits it.
//!
//! `async-recursion` and `async-trait` also box futures, but give each argument a lifetime with a `where` bound. rustc
//! proves anew for each set of bounds that the whole node is `Send`, which takes seconds. This attribute adds no bounds.

use proc_macro::TokenStream;
use quote::quote;
use syn::visit_mut::{self, VisitMut};
use syn::{ItemFn, Lifetime, ReceiverKind, ReturnType, parse_macro_input, parse_quote};

/// Makes an async function return a boxed future, which is `Send` and borrows all arguments for one lifetime.
#[proc_macro_attribute]
pub fn boxed(_options: TokenStream, function: TokenStream) -> TokenStream {
    let mut function = parse_macro_input!(function as ItemFn);
    let signature = &mut function.sig;
    let lifetime: Lifetime = parse_quote!('future);
    for argument in &mut signature.inputs {
        NameElided(&lifetime).visit_fn_arg_mut(argument);
    }
    let output = match &signature.output {
        ReturnType::Default => quote!(()),
        ReturnType::Type(_, output) => quote!(#output),
    };
    signature.asyncness = None;
    signature.generics.params.insert(0, parse_quote!(#lifetime));
    signature.output = parse_quote!(-> ::std::pin::Pin<Box<dyn Future<Output = #output> + Send + #lifetime>>);
    let body = &function.block;
    function.block.stmts = parse_quote!(Box::pin(async move #body));
    quote!(#function).into()
}

/// Names the elided lifetimes of an argument. Those behind a reference outlive it anyway, and stay elided.
struct NameElided<'a>(&'a Lifetime);

impl VisitMut for NameElided<'_> {
    fn visit_receiver_mut(&mut self, receiver: &mut syn::Receiver) {
        match &mut receiver.kind {
            ReceiverKind::Reference(_, lifetime @ None, _) => *lifetime = Some(self.0.clone()),
            _ => visit_mut::visit_receiver_mut(self, receiver),
        }
    }

    fn visit_type_reference_mut(&mut self, reference: &mut syn::TypeReference) {
        reference.lifetime.get_or_insert_with(|| self.0.clone());
    }

    fn visit_lifetime_mut(&mut self, lifetime: &mut Lifetime) {
        if lifetime.ident == "_" {
            *lifetime = self.0.clone();
        }
    }
}
