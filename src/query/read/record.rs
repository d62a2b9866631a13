//! Decodes a Job that a command has read from the API server.

use crate::api::{DecodeError, decode_job_object};
use crate::model::{Flavor, JobObject};

impl JobObject {
    pub(crate) fn decode(flavor: Flavor, text: &str) -> Result<Self, DecodeError> {
        decode_job_object(flavor, text)
    }
}
