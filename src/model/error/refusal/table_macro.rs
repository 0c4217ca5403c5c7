//! The macro that makes the type `Reason` and its texts from a table.

/// Each entry: the reason with its facts; the code and the message; the action that did not happen; the hint, and
/// the arguments of a command in it.
macro_rules! reasons {
    ($($(#[$doc:meta])* $name:ident { $($fact:ident: $kind:ty),* }
        $code:ident $says:literal $(was $said:literal)? $(nothing $undone:ident)?
        $(hint $hint:literal $(was $hinted:literal)? $(, $word:ident = $value:expr)*)?;)*) => {
        /// Why a write is refused, with the facts for the message.
        #[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[expect(missing_docs, reason = "the message of a reason shows what its facts are")]
        pub enum Reason { $($(#[$doc])* $name { $($fact: $kind),* },)* }

        // A derived `clone` is inline, and so is compiled again wherever it is called.
        impl Clone for Reason {
            #[inline(never)]
            fn clone(&self) -> Reason {
                match self {
                    $(Reason::$name { $($fact),* } => Reason::$name { $($fact: Clone::clone($fact)),* },)*
                }
            }
        }

        impl Reason {
            /// The texts for a cluster that uses `edition`.
            fn words(&self, edition: crate::Edition) -> Words {
                let is_first = !edition.stores_refusals_as_facts();
                match self {
                    $(Reason::$name { $($fact),* } => {
                        $(let _ = $fact;)*
                        let message = format!($says);
                        $(let message = if is_first { format!($said) } else { message };)?
                        let undone: &[&str] = &[$(stringify!($undone))?];
                        let hint: Option<String> = None;
                        $(let hint = hint.or(Some(format!($hint $(, $word = $value)*)));
                        $(let hint = if is_first { Some(format!($hinted)) } else { hint };)?)?
                        Words { code: Code::$code, message, undone: undone.first().copied(), hint }
                    })*
                }
            }

            /// One of each reason, in the order of the table; the value of a text fact is its own name.
            #[cfg(test)]
            fn samples() -> Vec<Reason> {
                vec![$(Reason::$name { $($fact: tests::Sample::of(stringify!($fact))),* }),*]
            }
        }
    };
}

pub(super) use reasons;
