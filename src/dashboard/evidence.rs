//! Events and Pods of the CronJobs whose pages are open. They are read in the background, so a slow API server does not
//! hold up a page, and reused, so an open page costs few requests.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::SetOnce;
use tokio::time::{Instant, timeout_at};

use super::Options;
use super::tasks::Tasks;
use crate::model::Uid;
use crate::query::{Evidence, Subject};

/// How long pages wait for a read.
const WAIT: Duration = Duration::from_millis(400);
const REFRESH_AFTER: Duration = Duration::from_secs(10);
const FORGET_AFTER: Duration = Duration::from_secs(120);

pub(super) struct EvidenceCache {
    reads: Mutex<HashMap<Uid, Arc<Read>>>,
    tasks: Tasks,
}

struct Read {
    started: Instant,
    /// The CronJob's resource version at that time.
    version: Box<str>,
    previous: Option<Arc<Evidence>>,
    result: SetOnce<Arc<Evidence>>,
}

impl EvidenceCache {
    pub(super) fn new(tasks: Tasks) -> Self {
        Self { reads: Mutex::default(), tasks }
    }

    /// `None` while the first read is in flight.
    pub(super) async fn get(&self, options: &Options, subject: &Subject) -> Option<Arc<Evidence>> {
        let read = self.current_read(options, subject);
        let result = timeout_at(read.started + WAIT, read.result.wait()).await;
        result.ok().or(read.previous.as_ref()).cloned()
    }

    fn current_read(&self, options: &Options, subject: &Subject) -> Arc<Read> {
        let (now, version) = (options.clock.mono(), subject.cronjob.resource_version.clone());
        let mut reads = self.reads.lock().unwrap_or_else(PoisonError::into_inner);
        reads.retain(|_, read| now < read.started + FORGET_AFTER);
        let last = reads.get(&subject.cronjob.uid);
        let previous = last.and_then(|read| read.result.get().cloned());
        if let Some(read) = last
            && (previous.is_none() || (read.version == version && now < read.started + REFRESH_AFTER))
        {
            return read.clone();
        }
        let read = Arc::new(Read { started: now, version, previous, result: SetOnce::new() });
        reads.insert(subject.cronjob.uid.clone(), read.clone());
        let (client, subject, pending) = (options.client.clone(), subject.clone(), read.clone());
        self.tasks.spawn(async move {
            let evidence = Evidence::read(&client, &subject).await;
            pending.result.set(Arc::new(evidence))
        });
        read
    }
}
