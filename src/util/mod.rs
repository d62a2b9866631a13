//! Small helpers that are independent of Kubernetes.
//!
//! They are a token bucket (`bucket::Bucket`), the words of error messages (`error_words`), escaping of control
//! characters (`escape`), locks without poisoning (`lock::Mutex`, `lock::RwLock`), a bounded map (`lru::Lru`), constant
//! regular expressions (`pattern::Pattern`) and percent-encoding (`percent`).

pub(crate) mod bucket;
pub(crate) mod error_words;
pub(crate) mod escape;
pub(crate) mod lock;
pub(crate) mod lru;
pub(crate) mod pattern;
pub(crate) mod percent;
