//! How often an open page reads, and what it shows meanwhile.

use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::clock::Clock;
use crate::model::WallTime;

/// A dashboard whose reads only count their lists.
struct Rig {
    cache: EvidenceCache,
    clock: Clock,
    sent_lists: Arc<AtomicUsize>,
}

impl Rig {
    fn new() -> Self {
        let cache = EvidenceCache::new(&Tasks::new(CancellationToken::new()));
        Self { cache, clock: Clock::starting_at(WallTime::UNIX_EPOCH), sent_lists: Arc::default() }
    }

    fn send(&self, lists: usize, takes_s: u64) -> impl Future<Output = usize> + use<> {
        let sent = self.sent_lists.clone();
        async move {
            sent.fetch_add(lists, Ordering::Relaxed);
            sleep(Duration::from_secs(takes_s)).await;
            lists
        }
    }

    /// Requests the overview once, and returns whether it has causes.
    async fn load(&self, load: Load) -> bool {
        let (now, lists) = (self.clock.mono(), self.send(load.for_causes, load.takes_s));
        let read = self.cache.read_causes(now, async move {
            let mut evidence = Evidence::default();
            evidence.lists = lists.await;
            Some(evidence)
        });
        self.cache.read_logs(now, self.send(load.for_logs, 1));
        read.latest().await.is_some()
    }

    /// Requests the overview every two seconds, as an open tab does. Returns whether each page had causes.
    async fn keep_open(&self, seconds: u64, load: Load) -> Vec<bool> {
        let mut pages = Vec::new();
        for _ in 0..seconds / 2 {
            pages.push(futures::join!(self.load(load), sleep(Duration::from_secs(2))).0);
        }
        pages
    }

    fn sent(&self) -> usize {
        self.sent_lists.load(Ordering::Relaxed)
    }
}

#[derive(Clone, Copy)]
struct Load {
    for_causes: usize,
    for_logs: usize,
    takes_s: u64,
}

const LARGE: Load = Load { for_causes: 400, for_logs: 0, takes_s: 14 };

#[tokio::test(start_paused = true)]
async fn a_small_cluster_is_read_every_ten_seconds() {
    let rig = Rig::new();
    rig.keep_open(100, Load { for_causes: 16, for_logs: 4, takes_s: 1 }).await;
    assert_eq!(rig.sent(), 10 * 20);
}

#[tokio::test(start_paused = true)]
async fn a_large_cluster_gets_two_lists_a_second_including_those_for_logs() {
    for for_logs in [0, 200] {
        let rig = Rig::new();
        let load = Load { for_logs, ..LARGE };
        rig.keep_open(60, load).await;
        let first_round = rig.sent();
        rig.keep_open(3600, load).await;
        assert_eq!(rig.sent() - first_round, 2 * 3600, "{for_logs}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_open_page_keeps_its_causes_however_long_the_next_read_takes() {
    for takes_s in [15, 501] {
        let pages = Rig::new().keep_open(3600, Load { takes_s, ..LARGE }).await;
        let without_causes = pages.iter().filter(|has_causes| !**has_causes).count();
        assert_eq!(without_causes as u64, takes_s.div_ceil(2));
    }
}

#[tokio::test(start_paused = true)]
async fn a_page_that_is_opened_again_reads_no_sooner_and_shows_no_causes_of_an_hour_ago() {
    let rig = Rig::new();
    rig.keep_open(20, LARGE).await;
    sleep(Duration::from_secs(150)).await;
    assert_eq!((rig.load(LARGE).await, rig.sent()), (true, 400));
    sleep(Duration::from_secs(3600)).await;
    assert_eq!((rig.load(LARGE).await, rig.sent()), (false, 800));
}
