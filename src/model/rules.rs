//! The macro with which each controller lists its intended deviations from the upstream controller.

/// Defines an enum `Rule`. Each rule has a variant, a name for documentation and tests, and a one-line description.
macro_rules! named_rules {
    ($($variant:ident $name:literal $statement:literal)*) => {
        /// A named, intended deviation from the upstream controllers.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Rule {
            $(#[doc = $statement] $variant,)*
        }

        impl Rule {
            /// All rules; `docs/parity.md` describes them.
            pub const ALL: &'static [Self] = &[$(Self::$variant),*];

            /// The name that documentation and tests use.
            pub fn name(self) -> &'static str {
                match self { $(Self::$variant => $name,)* }
            }
        }
    };
}

pub(crate) use named_rules;
