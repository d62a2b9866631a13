//! Decodes manifest objects as CronJobs or calendars, and finds what an API server would reject in a CronJob.

use k8s_openapi::api::{batch::v1 as batch, core::v1::PodTemplateSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::{Map, Value};

use super::ManifestObject;
use crate::api::{decode_calendar, decode_cronjob_object, wire};
use crate::model::Flavor;
use crate::model::masked;
use crate::plan::{CALENDAR_LABEL, Calendar, CronJobObject, Mistake};
use crate::schema::{Inspection, typed, versions, volcano};

/// The API server's limit on all values of a ConfigMap together.
const MAX_CONFIG_MAP_BYTES: usize = 1 << 20;

/// A CronJob of a manifest.
#[derive(Debug)]
pub(crate) struct DecodedCronJob {
    pub(crate) flavor: Flavor,
    pub(crate) cronjob: CronJobObject,
    /// Reasons for a cluster to reject it that do not prevent computing its schedule.
    pub(crate) rejections: Vec<String>,
}

impl ManifestObject {
    /// The API of a CronJob or Job; `None` for other kinds, and for custom resources of the same name.
    ///
    /// # Errors
    /// No cluster serves the kind under this `apiVersion`, or in this spelling.
    pub(crate) fn flavor(&self) -> Result<Option<Flavor>, String> {
        let (api_version, kind) = (self.api_version(), self.kind());
        let is_known = matches!(kind, "CronJob" | "Job");
        let flavor = match api_version.split('/').next().unwrap_or_default().trim() {
            "batch" => Flavor::Kubernetes,
            // Volcano may add kinds to its group.
            "batch.volcano.sh" if is_known || self.value["spec"]["schedule"].is_string() => Flavor::Volcano,
            // The group of a custom resource always has a dot.
            group if is_known && !group.contains('.') => Flavor::Kubernetes,
            _ => return Ok(None),
        };
        if !is_known {
            return Err(format!("uses kind {kind:?} and needs CronJob or Job"));
        }
        let served = wire(flavor).api_version;
        if api_version != served {
            return Err(format!("uses apiVersion {api_version:?} and needs {served}"));
        }
        Ok(Some(flavor))
    }

    pub(super) fn is_calendar(&self) -> bool {
        self.value["metadata"]["labels"][CALENDAR_LABEL] == "true"
    }

    /// The object as a calendar, if it is a ConfigMap with the label. One that no cluster would store is not parsed.
    pub(crate) fn calendar(&self) -> Option<Calendar> {
        if self.kind() != "ConfigMap" || !self.is_calendar() {
            return None;
        }
        let (text_bytes, binary_bytes) = (self.bytes_in("data", str::len), self.bytes_in("binaryData", decoded_len));
        let bytes = text_bytes + binary_bytes;
        if bytes > MAX_CONFIG_MAP_BYTES {
            let field = if binary_bytes > text_bytes { "binaryData" } else { "data" };
            let message = format!("the values have {bytes} bytes, and the API server rejects a ConfigMap over 1 MiB");
            let mistake = Mistake::new(message, "remove past events, or export a shorter period");
            return Some(Calendar::unusable(self.key(), Some(field.to_owned()), mistake));
        }
        decode_calendar(&self.with_namespace()).ok()
    }

    /// The sum of the `size` of each string in the top-level mapping `field`.
    fn bytes_in(&self, field: &str, size: fn(&str) -> usize) -> usize {
        let values = self.value[field].as_object().into_iter().flat_map(Map::values);
        values.filter_map(Value::as_str).map(size).sum()
    }

    /// The object as JSON, with its namespace filled in because jitter and calendars depend on it.
    fn with_namespace(&self) -> String {
        let mut value = self.applied();
        if let Some(Value::Object(metadata)) = value.get_mut("metadata") {
            metadata.entry("namespace").or_insert(self.namespace().into());
        }
        value.to_string()
    }

    /// The object as a CronJob; `None` for other kinds.
    ///
    /// # Errors
    /// Its `apiVersion` is not served, or a field that the controller reads has the wrong type.
    pub(crate) fn cronjob(&self) -> Result<Option<DecodedCronJob>, String> {
        if self.kind() == "Job" {
            return Ok(None);
        }
        let Some(flavor) = self.flavor()? else { return Ok(None) };
        let cronjob = decode_cronjob_object(&self.with_namespace()).map_err(|error| {
            // The position refers to the JSON made above, not to the file.
            let position = format!(" at line {} column {}", error.source.line(), error.source.column());
            format!("field {}: {}", error.field, masked(error.source.to_string().trim_end_matches(&position)))
        })?;
        let mut found = Inspection::default();
        inspect_cronjob(flavor, &mut self.applied(), &mut found);
        let mut rejections: Vec<String> =
            found.unknown.iter().map(|field| format!("unknown field {field:?}")).collect();
        rejections.extend(found.invalid.iter().map(|(field, error)| format!("field {field}: {}", masked(error))));
        if self.name().is_none() {
            rejections.push("metadata.name is missing".to_owned());
        }
        if let Some(zone @ ("" | "Local")) = self.value["spec"]["timeZone"].as_str() {
            rejections.push(format!("spec.timeZone {zone:?} is not an IANA name such as Europe/Berlin"));
        }
        Ok(Some(DecodedCronJob { flavor, cronjob, rejections }))
    }
}

/// How many bytes the text `base64` stands for.
fn decoded_len(base64: &str) -> usize {
    base64.bytes().filter(|byte| *byte != b'=' && !byte.is_ascii_whitespace()).count() * 3 / 4
}

/// Compares `cronjob` with the schema of its API, and replaces each invalid value with `null`.
pub(crate) fn inspect_cronjob(flavor: Flavor, cronjob: &mut Value, found: &mut Inspection) {
    match flavor {
        Flavor::Kubernetes => versions::inspect::<batch::CronJob>(cronjob, "", found),
        Flavor::Volcano => {
            if let Some(metadata) = cronjob.get_mut("metadata") {
                typed::inspect::<ObjectMeta>(metadata, "metadata", found);
            }
            volcano::root("cronjobs").inspect(cronjob, "", found, versions::inspect::<PodTemplateSpec>);
        }
    }
}
