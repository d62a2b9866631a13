//! Decodes the `metadata` (ObjectMeta) of an object of any kind.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use super::decode::{Time, or_default};
use crate::model::{ObjectKey, OwnerReference, Uid, WallTime};

/// The fields of `metadata` that this crate reads. Labels, finalizers and the values of annotations are kept as
/// `Value`s, so that a wrong type in one of them does not make the whole object undecodable.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Meta {
    namespace: Option<Box<str>>,
    name: Option<Box<str>>,
    uid: Option<Box<str>>,
    resource_version: Option<Box<str>>,
    pub(super) generation: Option<i64>,
    creation_timestamp: Option<Time>,
    deletion_timestamp: Option<Time>,
    deletion_grace_period_seconds: Option<i64>,
    #[serde(deserialize_with = "or_default")]
    owner_references: Vec<Owner>,
    pub(super) annotations: Option<BTreeMap<String, Value>>,
    pub(super) labels: Value,
    finalizers: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Owner {
    api_version: Option<Box<str>>,
    kind: Option<Box<str>>,
    name: Option<Box<str>>,
    uid: Option<Box<str>>,
    controller: Option<bool>,
}

impl Meta {
    pub(crate) fn annotation(&self, key: &str) -> Option<&str> {
        self.annotations.as_ref()?.get(key)?.as_str()
    }

    pub(crate) fn label(&self, key: &str) -> Option<&str> {
        self.labels.get(key)?.as_str()
    }

    /// The position of the finalizer `name` in `metadata.finalizers`.
    pub(crate) fn finalizer_index(&self, name: &str) -> Option<u32> {
        self.finalizers.as_array()?.iter().position(|finalizer| finalizer == name)?.try_into().ok()
    }

    pub(crate) fn key(&self) -> ObjectKey {
        ObjectKey::new(self.namespace.as_deref().unwrap_or_default(), self.name.as_deref().unwrap_or_default())
    }

    pub(crate) fn uid(&self) -> Uid {
        Uid::from(self.uid.as_deref().unwrap_or_default())
    }

    pub(crate) fn resource_version(&self) -> Box<str> {
        self.resource_version.clone().unwrap_or_default()
    }

    pub(crate) fn creation_time(&self) -> Option<WallTime> {
        self.creation_timestamp.map(|time| time.0)
    }

    pub(crate) fn deleting(&self) -> bool {
        self.deletion_timestamp.is_some()
    }

    pub(crate) fn deletion_time(&self) -> Option<WallTime> {
        self.deletion_timestamp.map(|time| time.0)
    }

    pub(crate) fn deletion_grace_s(&self) -> i64 {
        self.deletion_grace_period_seconds.unwrap_or(0)
    }

    /// The first owner reference with `controller: true`.
    pub(crate) fn controller(&self) -> Option<OwnerReference> {
        self.owner_references.iter().find(|owner| owner.controller == Some(true)).map(Owner::to_model)
    }

    pub(crate) fn owners(&self) -> impl ExactSizeIterator<Item = OwnerReference> {
        self.owner_references.iter().map(Owner::to_model)
    }
}

impl Owner {
    fn to_model(&self) -> OwnerReference {
        let [api_version, kind, name] =
            [&self.api_version, &self.kind, &self.name].map(|field| field.clone().unwrap_or_default());
        OwnerReference { api_version, kind, name, uid: self.uid.as_deref().unwrap_or_default().into() }
    }
}
