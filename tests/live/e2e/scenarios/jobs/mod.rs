//! What users rely on of Jobs that our Job controller runs. The scenarios play the nodes themselves.

pub(crate) mod conformance;
pub(crate) mod ends;
pub(crate) mod life;
pub(crate) mod numbers;
