//! The Lease object, with accessors for the few fields that leader election reads and writes.
//!
//! The object is kept as JSON, so that an update sends all other fields back unchanged: labels, `strategy`,
//! `preferredHolder` and the fields of later Kubernetes versions.

use std::time::Duration;

use serde_json::{Map, Value, json};

use crate::model::{ApiFailure, ClusterText, ObjectReference, Uid, WallTime, micro_timestamp};

pub(super) const API_VERSION: &str = "coordination.k8s.io/v1";

/// A `coordination.k8s.io/v1` Lease.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Lease {
    /// All top-level fields except `spec`.
    rest: Map<String, Value>,
    spec: Map<String, Value>,
}

impl Lease {
    /// Parses a Lease from the API server.
    ///
    /// # Errors
    /// The body is not a JSON object. This is treated like a missing response.
    pub(super) fn parse(body: &[u8]) -> Result<Self, ApiFailure> {
        let read: Result<Map<String, Value>, _> = serde_json::from_slice(body);
        let mut rest = read.map_err(|error| unreadable(&error.to_string()))?;
        let spec = match rest.remove("spec") {
            Some(Value::Object(spec)) => spec,
            _ => Map::new(),
        };
        Ok(Self { rest, spec })
    }

    /// An empty Lease that has yet to be created.
    pub(super) fn new(namespace: &str, name: &str) -> Self {
        let fields = [
            ("apiVersion", json!(API_VERSION)),
            ("kind", json!("Lease")),
            ("metadata", json!({"namespace": namespace, "name": name})),
        ];
        Self { rest: fields.map(|(name, value)| (name.to_owned(), value)).into_iter().collect(), spec: Map::new() }
    }

    /// `spec.holderIdentity`, which is empty if the Lease is free.
    pub(super) fn holder(&self) -> &str {
        self.spec.get("holderIdentity").and_then(Value::as_str).unwrap_or_default()
    }

    /// `spec.leaseDurationSeconds`, or zero if it is not set.
    pub(super) fn duration(&self) -> Duration {
        let seconds = self.spec.get("leaseDurationSeconds").and_then(Value::as_u64);
        Duration::from_secs(seconds.unwrap_or_default())
    }

    /// `spec.renewTime`, by the holder's clock. In a released Lease it is the time when the holder began to shut down.
    pub(super) fn renewed_at(&self) -> Option<WallTime> {
        self.spec.get("renewTime").and_then(Value::as_str)?.parse().ok()
    }

    /// `spec.leaseTransitions`: how often the holder has changed.
    pub(super) fn transitions(&self) -> i64 {
        self.spec.get("leaseTransitions").and_then(Value::as_i64).unwrap_or_default()
    }

    /// `metadata.resourceVersion`.
    pub(super) fn version(&self) -> &str {
        self.metadata("resourceVersion")
    }

    /// Whether the Lease has yet to be created.
    pub(super) fn is_new(&self) -> bool {
        self.version().is_empty()
    }

    /// Whether this object has the given namespace and name, and a `resourceVersion`.
    pub(super) fn is_stored_as(&self, namespace: &str, name: &str) -> bool {
        self.metadata("namespace") == namespace && self.metadata("name") == name && !self.is_new()
    }

    /// Whether the spec differs from that of `before`. Changes to the metadata do not count.
    pub(super) fn differs_from(&self, before: &Self) -> bool {
        self.spec != before.spec
    }

    /// A copy that `identity` holds and has renewed at `now`. `acquireTime` and `leaseTransitions` change only if the
    /// holder does.
    pub(super) fn claimed(&self, identity: &str, duration: Duration, now: WallTime) -> Self {
        let holder_changes = self.holder() != identity;
        let is_transition = holder_changes && !self.is_new();
        let transitions = self.transitions().saturating_add(i64::from(is_transition)).clamp(0, i32::MAX.into());
        let mut claimed = self.clone();
        let spec = &mut claimed.spec;
        spec.insert("holderIdentity".into(), json!(identity));
        spec.insert("leaseDurationSeconds".into(), json!(duration.as_secs()));
        spec.insert("renewTime".into(), micro_timestamp(now).into());
        spec.insert("leaseTransitions".into(), json!(transitions));
        if holder_changes {
            spec.insert("acquireTime".into(), micro_timestamp(now).into());
        }
        claimed
    }

    /// A copy without a holder, which any candidate may acquire at once. `at` is when the holder stopped working.
    pub(super) fn released(&self, at: WallTime) -> Self {
        let mut released = self.clone();
        let spec = &mut released.spec;
        spec.insert("holderIdentity".into(), json!(""));
        // The API server rejects a duration of zero.
        spec.insert("leaseDurationSeconds".into(), json!(1));
        spec.insert("renewTime".into(), micro_timestamp(at).into());
        spec.insert("acquireTime".into(), micro_timestamp(at).into());
        released
    }

    /// The JSON body for a create or an update.
    pub(super) fn body(&self) -> Vec<u8> {
        let mut object = self.rest.clone();
        object.insert("spec".into(), Value::Object(self.spec.clone()));
        Value::Object(object).to_string().into_bytes()
    }

    /// The `involvedObject` of an Event about this Lease.
    pub(super) fn reference(&self) -> ObjectReference {
        ObjectReference {
            kind: "Lease".into(),
            api_version: API_VERSION.into(),
            namespace: self.metadata("namespace").into(),
            name: self.metadata("name").into(),
            uid: Uid::from(self.metadata("uid")),
            resource_version: self.version().into(),
            field_path: Box::default(),
        }
    }

    fn metadata(&self, field: &str) -> &str {
        let metadata = self.rest.get("metadata");
        metadata.and_then(|metadata| metadata.get(field)).and_then(Value::as_str).unwrap_or_default()
    }
}

/// The failure for an unusable response. Its code is 0, as if no response had arrived.
pub(super) fn unreadable(why: &str) -> ApiFailure {
    ApiFailure { message: ClusterText::own_words(format!("the Lease cannot be read: {why}")), ..ApiFailure::default() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use chrono::TimeZone;

    fn noon() -> WallTime {
        chrono::Utc.with_ymd_and_hms(2026, 3, 8, 12, 0, 0).unwrap() + chrono::TimeDelta::microseconds(7)
    }

    fn lease(spec: &Value) -> Lease {
        let metadata = json!({"name": "l", "namespace": "n", "resourceVersion": "5", "labels": {"team": "a"}});
        let object =
            json!({"apiVersion": API_VERSION, "kind": "Lease", "metadata": metadata, "spec": spec, "later": 1});
        Lease::parse(object.to_string().as_bytes()).unwrap()
    }

    fn spec_of(lease: &Lease) -> Value {
        serde_json::from_slice::<Value>(&lease.body()).unwrap()["spec"].clone()
    }

    const LEASE_DURATION: Duration = Duration::from_secs(15);

    #[test]
    fn a_claim_writes_the_same_fields_as_client_go() {
        let claimed = Lease::new("n", "l").claimed("me", LEASE_DURATION, noon());
        let at = "2026-03-08T12:00:00.000007Z";
        assert_eq!(
            spec_of(&claimed),
            json!({"holderIdentity": "me", "leaseDurationSeconds": 15, "acquireTime": at, "renewTime": at,
                "leaseTransitions": 0})
        );
    }

    #[test]
    fn only_a_new_holder_changes_acquire_time_and_transitions() {
        let held = lease(
            &json!({"holderIdentity": "me", "leaseDurationSeconds": 3, "acquireTime": "then", "leaseTransitions": 4}),
        );
        let renewed = spec_of(&held.claimed("me", LEASE_DURATION, noon()));
        assert_eq!((&renewed["acquireTime"], &renewed["leaseTransitions"]), (&json!("then"), &json!(4)));
        let taken = spec_of(&held.claimed("other", LEASE_DURATION, noon()));
        assert_eq!((&taken["acquireTime"], &taken["leaseTransitions"]), (&taken["renewTime"], &json!(5)));
    }

    #[test]
    fn unknown_fields_are_preserved() {
        let mut held =
            lease(&json!({"holderIdentity": "x", "strategy": "OldestEmulationVersion", "preferredHolder": "y"}));
        held = held.claimed("me", LEASE_DURATION, noon()).released(noon());
        let object: Value = serde_json::from_slice(&held.body()).unwrap();
        assert_eq!(object["metadata"]["labels"], json!({"team": "a"}));
        assert_eq!(object["later"], 1);
        assert_eq!(
            (&object["spec"]["strategy"], &object["spec"]["preferredHolder"]),
            (&json!("OldestEmulationVersion"), &json!("y"))
        );
        assert_eq!((held.holder(), held.duration(), held.transitions()), ("", Duration::from_secs(1), 1));
    }

    #[test]
    fn a_lease_with_an_empty_or_invalid_spec_is_free_and_can_be_claimed() {
        for spec in [json!({}), Value::Null, json!("x"), json!({"holderIdentity": null, "leaseDurationSeconds": -1})] {
            let empty = lease(&spec);
            assert_eq!((empty.holder(), empty.duration()), ("", Duration::ZERO));
            assert_eq!(empty.claimed("me", LEASE_DURATION, noon()).transitions(), 1);
        }
        assert!(Lease::parse(b"[]").unwrap_err().is_ambiguous());
        assert!(Lease::parse(b"<html>").unwrap_err().is_ambiguous());
    }

    #[test]
    fn leases_are_compared_by_their_spec() {
        let (a, b) = (lease(&json!({"holderIdentity": "x"})), lease(&json!({"holderIdentity": "y"})));
        assert!(a.differs_from(&b) && !a.differs_from(&a.clone()));
    }

    #[test]
    fn transitions_stay_in_the_range_of_the_field() {
        let held = lease(&json!({"holderIdentity": "x", "leaseTransitions": i32::MAX}));
        assert_eq!(held.claimed("me", LEASE_DURATION, noon()).transitions(), i64::from(i32::MAX));
    }
}
