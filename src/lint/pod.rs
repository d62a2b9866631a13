//! Lint rules for the Pod templates of a CronJob, and for the syntax of label and annotation keys and label values.
//!
//! An argument such as `container`, `volume` or `field` is the path of that item in the CronJob, not its value.

use std::collections::BTreeSet;

use serde_json::Value;

use super::finding::{Check, RENDER_FIRST, quoted};
use super::structure::{check_choice, pod_templates};
use super::{LintFinding, LintRule, Severity, resources, suggest};
use crate::manifest::{ManifestObject, has_placeholder};
use crate::model::Flavor;
use crate::schema::{names, path};

// The consequences of a mistake, which are appended to the message of a finding.
const REJECTS_CRONJOB: &str = "the API server rejects the CronJob";
const REJECTS_JOBS: &str = "the API server accepts the CronJob, but rejects its Jobs";
const REJECTS_PODS: &str = "the API server accepts the CronJob, but rejects its Pods";
const NEVER_STARTS: &str = "the API server accepts it, but the container never starts";
const LABEL_SYNTAX: &str = "up to 63 letters and digits, with `-`, `_` or `.` between them";
/// The API server's limit on the keys and values of an object's annotations together.
const MAX_ANNOTATION_BYTES: usize = 256 << 10;

/// Checks one Pod template.
pub(super) struct PodCheck<'c, 'a> {
    pub(super) check: &'c mut Check<'a>,
    /// The path of the template's `spec`.
    pub(super) spec: String,
    /// The end of each message, which says what the API server does with an invalid Pod template.
    rejection: &'static str,
}

/// Applies the rules that look only at fields that are set, and so also suit a Kustomize patch.
pub(super) fn check_fields(check: &mut Check<'_>, flavor: Flavor) {
    check_metadata(check, "metadata", REJECTS_CRONJOB);
    check_metadata(check, "spec.jobTemplate.metadata", REJECTS_JOBS);
    for template in pod_templates(check, flavor) {
        let mut pod = PodCheck::new(check, flavor, &template);
        check_metadata(pod.check, &format!("{template}.metadata"), pod.rejection);
        check_labels(pod.check, &format!("{}.nodeSelector", pod.spec), pod.rejection);
        let (containers, volumes) = (containers(pod.check, &pod.spec), pod.volumes());
        pod.check_names(&containers);
        pod.check_names(&volumes);
        pod.check_spec();
        resources::check(&mut pod, &containers, &volumes);
        containers.iter().for_each(|container| pod.check_container(container));
        volumes.iter().for_each(|volume| pod.check_volume(volume));
    }
}

/// Checks that each volume mount has a volume, and that references have their required fields. A Kustomize base may
/// leave both to one of `patches`.
pub(super) fn check_mounts(check: &mut Check<'_>, flavor: Flavor, patches: &[&ManifestObject]) {
    for template in pod_templates(check, flavor) {
        let (cronjob, mut pod) = (check.object, PodCheck::new(check, flavor, &template));
        let volumes = format!("{}.volumes", pod.spec);
        let known = volume_names(cronjob, &volumes);
        let patched: BTreeSet<_> = patches.iter().flat_map(|patch| volume_names(patch, &volumes)).collect();
        if patches.is_empty() {
            pod.check_references();
        }
        let is_unrendered = known.iter().any(|name| has_placeholder(name));
        for container in containers(pod.check, &pod.spec) {
            for field in pod.check.items(&format!("{container}.volumeMounts")).into_iter().map(|mount| mount + ".name")
            {
                let Some(name) = pod.check.text(&field).filter(|name| !known.contains(name)) else { continue };
                if is_unrendered || patched.contains(name) {
                    let message = format!("the volume {} is left to a patch or a placeholder", quoted(name));
                    pod.check.report(LintRule::NotChecked, &field, message, RENDER_FIRST);
                    continue;
                }
                let nearest = suggest::nearest(name, known.iter().copied().take(100));
                let fix =
                    nearest.map_or_else(|| format!("add it to {volumes}"), |volume| format!("did you mean {volume}?"));
                pod.reject(LintRule::InvalidVolume, &field, &format!("there is no volume {}", quoted(name)), &fix);
            }
        }
    }
}

fn volume_names<'a>(object: &'a ManifestObject, field: &str) -> BTreeSet<&'a str> {
    path::get(&object.value, field)
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|volume| volume["name"].as_str())
        .collect()
}

/// The paths of the init containers and containers in the Pod spec at `spec`.
pub(super) fn containers(check: &Check<'_>, spec: &str) -> Vec<String> {
    ["initContainers", "containers"].iter().flat_map(|list| check.items(&format!("{spec}.{list}"))).collect()
}

impl<'c, 'a> PodCheck<'c, 'a> {
    fn new(check: &'c mut Check<'a>, flavor: Flavor, template: &str) -> Self {
        // Which of Volcano's objects is rejected first depends on its schemas and webhooks.
        let rejection = if flavor == Flavor::Volcano { "the API server rejects such a Pod" } else { REJECTS_CRONJOB };
        Self { check, spec: format!("{template}.spec"), rejection }
    }

    /// Reports a mistake for which the API server rejects the Pod template.
    pub(super) fn reject(&mut self, rule: LintRule, field: &str, problem: &str, fix: &str) {
        self.check.report(rule, field, format!("{problem}; {}", self.rejection), fix);
    }

    fn volumes(&self) -> Vec<String> {
        self.check.items(&format!("{}.volumes", self.spec))
    }

    /// Finds the `items` whose field `key` has the same value as in an earlier item. Returns the path and the value of
    /// each such field.
    fn repeated(&self, items: &[String], key: &str) -> Vec<(String, &'a str)> {
        let mut seen = BTreeSet::new();
        let fields = items.iter().map(|item| format!("{item}.{key}"));
        let values = fields.filter_map(|field| self.check.text(&field).map(|value| (field, value)));
        values.filter(|(_, value)| !seen.insert(*value)).collect()
    }

    fn check_names(&mut self, items: &[String]) {
        for field in items.iter().map(|item| format!("{item}.name")) {
            if let Some(name) = self.check.text(&field).filter(|name| !names::dns_label(name).is_empty()) {
                let fix = "use up to 63 lowercase letters and digits, with `-` between them";
                self.reject(LintRule::InvalidName, &field, &format!("{} is not a DNS label", quoted(name)), fix);
            }
        }
        for (field, name) in self.repeated(items, "name") {
            self.reject(
                LintRule::DuplicateName,
                &field,
                &format!("the name {} is used twice", quoted(name)),
                "rename one of them",
            );
        }
    }

    fn check_spec(&mut self) {
        let (account, deadline) =
            (format!("{}.serviceAccountName", self.spec), format!("{}.activeDeadlineSeconds", self.spec));
        if let Some(name) = self.check.text(&account).filter(|name| !names::dns_subdomain(name).is_empty()) {
            let fix = "use lowercase letters and digits, with `-` or `.` between them";
            self.reject(LintRule::InvalidName, &account, &format!("{} is not a DNS name", quoted(name)), fix);
        }
        if self.check.get(&deadline).as_i64().is_some_and(|seconds| seconds < 1) {
            self.reject(LintRule::InvalidValue, &deadline, "it must be at least 1", "remove it for no limit");
        }
    }

    /// Checks that each volume source and each `valueFrom` has the field that says what it refers to.
    fn check_references(&mut self) {
        const OF_VOLUMES: [(&str, &str); 4] = [
            ("configMap", "name"),
            ("secret", "secretName"),
            ("persistentVolumeClaim", "claimName"),
            ("hostPath", "path"),
        ];
        const OF_VARIABLES: [(&str, &str); 2] =
            [("valueFrom.secretKeyRef", "key"), ("valueFrom.configMapKeyRef", "key")];
        let containers = containers(self.check, &self.spec);
        let variables = containers.iter().flat_map(|container| self.check.items(&format!("{container}.env"))).collect();
        for (items, references) in [(self.volumes(), &OF_VOLUMES[..]), (variables, &OF_VARIABLES)] {
            for (item, (source, key)) in
                items.iter().flat_map(|item| references.iter().map(move |reference| (item, reference)))
            {
                let (source, field) = (format!("{item}.{source}"), format!("{item}.{source}.{key}"));
                if self.check.get(&source).is_object() && self.check.get(&field).is_null() {
                    self.reject(LintRule::MissingField, &field, "it is required", "add it");
                }
            }
        }
    }

    fn check_container(&mut self, container: &str) {
        check_choice(self.check, &format!("{container}.imagePullPolicy"), &["Always", "IfNotPresent", "Never"]);
        let image = format!("{container}.image");
        if let Some(text) = self.check.text(&image).filter(|text| text.trim() != *text) {
            let message = format!("{} has surrounding white space; {REJECTS_PODS}", quoted(text));
            self.check.report(LintRule::InvalidValue, &image, message, "remove it; a block scalar needs `|-` or `>-`");
        }
        if let Some(text) = self.check.text(&image).filter(|text| is_malformed_image(text)) {
            let message = format!("{} is not an image reference; {NEVER_STARTS}", quoted(text));
            self.check.report(
                LintRule::InvalidValue,
                &image,
                message,
                "write REGISTRY/NAME:TAG without a scheme, with NAME in lower case",
            );
        }
        let program = format!("{container}.command[0]");
        if let Some(text) = self.check.text(&program).filter(|text| text.trim().contains(' ') && !text.contains('\\')) {
            let message = format!("{} is taken for the name of one program, since no shell splits it", quoted(text));
            let finding = LintFinding::new(
                LintRule::InvalidValue,
                message,
                "write one item for each word, or begin with `sh, -c`",
            );
            self.check.add(&program, LintFinding { severity: Severity::Warning, ..finding });
        }
        self.check_variables(&self.check.items(&format!("{container}.env")));
        let mounts = self.check.items(&format!("{container}.volumeMounts"));
        for (field, path) in self.repeated(&mounts, "mountPath") {
            let problem = format!("{} is mounted twice", quoted(path));
            self.reject(LintRule::InvalidVolume, &field, &problem, "use another path, or one projected volume");
        }
        for field in mounts.iter().map(|mount| format!("{mount}.subPath")) {
            let leaves_volume = |path: &&str| path.starts_with('/') || path.split('/').any(|part| part == "..");
            if let Some(path) = self.check.text(&field).filter(leaves_volume) {
                let problem = format!("{} is not a path within the volume", quoted(path));
                self.reject(LintRule::InvalidVolume, &field, &problem, "write a relative path without `..`");
            }
        }
    }

    fn check_variables(&mut self, variables: &[String]) {
        for (field, name) in self.repeated(variables, "name") {
            let value = self.check.text(&format!("{}value", field.trim_end_matches("name")));
            // Extending the earlier value, as in `PATH=$(PATH):/bin`, is intentional.
            if value.is_some_and(|value| value.contains(&format!("$({name})"))) {
                continue;
            }
            let message =
                format!("the variable {} is set twice; the API server accepts this, and the last wins", quoted(name));
            let finding = LintFinding::new(LintRule::DuplicateName, message, "remove one of them");
            self.check.add(&field, LintFinding { severity: Severity::Warning, ..finding });
        }
        for variable in variables {
            let (name, source) = (format!("{variable}.name"), format!("{variable}.valueFrom"));
            if let Some(text) = self.check.text(&name).filter(|text| text.contains('=')) {
                self.reject(
                    LintRule::InvalidName,
                    &name,
                    &format!("{} contains `=`", quoted(text)),
                    "put the value under `value`",
                );
            }
            if self.check.text(&format!("{variable}.value")).is_some() && !self.check.get(&source).is_null() {
                self.reject(LintRule::InvalidValue, &source, "both value and valueFrom are set", "remove one of them");
            }
        }
    }

    fn check_volume(&mut self, volume: &str) {
        let sources: Vec<_> = self.check.entries(volume).filter(|(_, value)| value.is_object()).collect();
        if let [(one, _), (other, _), ..] = sources[..] {
            let problem = format!("the volume has both {one} and {other}");
            self.reject(LintRule::InvalidVolume, volume, &problem, "keep one source, or split it into two volumes");
        }
        for (name, source) in sources {
            if let Some(mode) = source["defaultMode"].as_i64().filter(|mode| !(0..=0o777).contains(mode)) {
                let (field, problem) = (format!("{volume}.{name}.defaultMode"), format!("{mode} is not a file mode"));
                self.reject(
                    LintRule::InvalidVolume,
                    &field,
                    &problem,
                    "write it in octal with a leading 0, as in 0755",
                );
            }
        }
    }
}

/// Whether `image` is clearly not an image reference. Only the registry and the tag may have upper-case letters, but a
/// name that is all upper case is assumed to be a placeholder that a tool replaces.
fn is_malformed_image(image: &str) -> bool {
    let path = image.split_once('/').map_or(image, |(_, path)| path);
    let name = path.split([':', '@']).next().unwrap_or_default();
    let is_mixed_case =
        name.contains(|c: char| c.is_ascii_uppercase()) && name.contains(|c: char| c.is_ascii_lowercase());
    image.contains("://") || image.ends_with([':', '/', '@']) || is_mixed_case
}

fn check_metadata(check: &mut Check<'_>, metadata: &str, rejection: &str) {
    check_labels(check, &format!("{metadata}.labels"), rejection);
    let annotations = format!("{metadata}.annotations");
    if !check_annotation_size(check, &annotations, rejection) {
        return;
    }
    for (key, _) in check.entries(&annotations) {
        // Unlike a label key, an annotation key may have upper-case letters in its prefix.
        check_key(check, &format!("{annotations}.{key}"), &key.to_lowercase(), rejection);
    }
}

/// Reports the mapping `annotations` if it is too large for the API server. Returns whether it fits.
pub(super) fn check_annotation_size(check: &mut Check<'_>, annotations: &str, rejection: &str) -> bool {
    let size = |(key, value): (&str, &Value)| key.len() + value.as_str().map_or(0, str::len);
    let bytes: usize = check.entries(annotations).map(size).sum();
    if bytes > MAX_ANNOTATION_BYTES {
        let message = format!("the annotations have {bytes} bytes, which is more than 256 KiB; {rejection}");
        check.report(LintRule::InvalidValue, annotations, message, "move large values into a ConfigMap's data");
    }
    bytes <= MAX_ANNOTATION_BYTES
}

fn check_labels(check: &mut Check<'_>, labels: &str, rejection: &str) {
    for (key, value) in check.entries(labels) {
        let field = format!("{labels}.{key}");
        check_key(check, &field, key, rejection);
        if let Value::String(text) = value
            && !names::label_value(text).is_empty()
        {
            let message = format!("{} is not a label value; {rejection}", quoted(text));
            check.report(LintRule::InvalidLabel, &field, message, format!("use {LABEL_SYNTAX}"));
        }
    }
}

fn check_key(check: &mut Check<'_>, field: &str, key: &str, rejection: &str) {
    let finding = match key {
        _ if names::qualified_name(key).is_empty() => return,
        _ if has_placeholder(key) => LintFinding::new(LintRule::NotChecked, "the key has a placeholder", RENDER_FIRST),
        _ => {
            let fix = format!("use {LABEL_SYNTAX}, after an optional prefix such as `example.com/`");
            LintFinding::new(LintRule::InvalidLabel, format!("the key is not valid; {rejection}"), fix)
        }
    };
    check.findings.push(finding.on(check.object, field));
}
