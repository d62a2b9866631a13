//! A Job as the commands read it.

use crate::api::{DecodeError, decode_job_object};
use crate::model::{Flavor, JobObject};

pub(crate) type JobRecord = JobObject;

impl JobRecord {
    pub(crate) fn decode(flavor: Flavor, text: &str) -> Result<Self, DecodeError> {
        decode_job_object(flavor, text)
    }
}
