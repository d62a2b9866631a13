//! Wire forms of both CronJob APIs, of `batch/v1` Jobs in full and of their Pods: decoded straight into [`crate::model`], and the
//! bodies and paths to send.
//!
//! Invariants
//! - What differs between `batch/v1` and `batch.volcano.sh/v1alpha1` is a row of [`Wire`]; nothing else asks which API it serves,
//!   except where the shape of a status differs, and for the defaults of Volcano's Jobs.
//! - Decoding is lenient about what is missing (null, absent and empty mean the zero value, as in the peers) and strict about
//!   types: a field of the wrong type is a [`DecodeError`] that names object and field, and never a panic.
//! - A Job or Pod template is kept as the JSON texts that came, so that fields unknown here reach the Job or Pod unchanged.

mod authorship;
mod batch_job;
mod body;
mod calendar;
mod containers;
mod cronjob;
mod days;
mod decode;
mod diagnosis;
mod event;
mod history;
mod incident;
mod job;
mod job_policy;
mod job_status;
mod list;
mod meta;
mod metadata_patch;
pub(crate) mod pod;
mod pod_body;
mod pool;
mod selector;
mod time;
mod volcano_defaults;
mod wire;

pub use batch_job::decode_batch_job;
pub(crate) use batch_job::decode_whole_job;
pub use body::{delete_body, job_body, status_patch};
pub(crate) use body::{delete_unchanged_body, new_job_body, status_and_history_patch};
pub(crate) use calendar::decode_calendar;
pub(crate) use containers::{OUTPUT_POLICY, has_output_policy, names_value};
pub use cronjob::decode_cronjob;
pub(crate) use cronjob::{decode_cronjob_object, decode_labelled_cronjob, pod_prefix};
pub use decode::DecodeError;
pub(crate) use diagnosis::WireDiagnosis;
pub(crate) use history::history_size;
pub use job::decode_job;
pub(crate) use job::decode_job_object;
pub use job_status::job_status_patch;
pub(crate) use list::Page;
pub use list::decode_list_version;
pub(crate) use meta::Meta;
pub(crate) use metadata_patch::{finalizer_patch, history_patch};
pub use pod::{PodPage, decode_pod, decode_pod_list};
pub use pod_body::{NewPod, adopt_patch, pod_body, release_patch, untrack_patch};
pub(crate) use selector::query_text;
pub use time::rfc3339;
pub(crate) use wire::{ACCESS_REVIEWS_PATH, Resource, Segment, job_name_label};
pub use wire::{ALL_PODS_PATH, Wire, pod_path, pods_path, pods_query, wire};
