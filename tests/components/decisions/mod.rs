//! The public `Step` on arbitrary objects and responses.

mod model;
mod properties;
