//! The grid of the last 90 days on a CronJob's page, with a row for the CronJob and for each of its direct upstreams and
//! dependents. `templates/grid.html` draws it.

use std::sync::Arc;

use chrono::{Datelike, Days, NaiveDate};

use super::html::{path_of, rfc3339};
use crate::api::wire;
use crate::model::WallTime;
use crate::query::{AsOf, CronJobSnapshot, StateRange, TimeState, local_date, local_day};
use crate::schedule::Zone;

const DAYS: u64 = 90;
/// How many upstreams get a row, and how many dependents.
const MAX_NEIGHBOURS: usize = 20;
/// How many times of one row are examined, from today back. An older day has only its first time and the recorded ones.
const MAX_EXAMINED: usize = 20_000;
/// An open day with more times than this shows them as ranges.
const MAX_OPEN_TIMES: usize = 96;

pub(super) struct Grid {
    pub(super) zone: Zone,
    /// For each column, the name of the month if that begins there.
    pub(super) months: Vec<String>,
    pub(super) rows: Vec<Row>,
    pub(super) omitted_rows: usize,
    /// The day whose times are listed.
    pub(super) open_day: Option<NaiveDate>,
}

pub(super) struct Row {
    pub(super) name: Arc<str>,
    pub(super) path: String,
    /// `upstream` or `dependent`, unless it is the page's own CronJob.
    pub(super) relation: Option<&'static str>,
    /// Oldest first.
    pub(super) cells: Vec<Cell>,
    /// The times of the open day.
    pub(super) open_times: Vec<StateRange>,
}

pub(super) struct Cell {
    pub(super) date: NaiveDate,
    /// The worst state of the day, and its newest time with that state. `None` if it has no time.
    pub(super) worst: Option<(TimeState, WallTime)>,
    has_several_times: bool,
    /// Whether the Tab key stops here. The arrow keys lead to the other cells of the row.
    pub(super) is_tab_stop: bool,
}

impl Grid {
    /// Returns `None` unless each time of the CronJob counts, or a backfill has run some within the last 90 days.
    pub(super) fn new(snapshot: &CronJobSnapshot, as_of: AsOf, open_day: Option<NaiveDate>) -> Option<Self> {
        let zone = snapshot.zone(as_of);
        let first = local_date(as_of.now, zone) - Days::new(DAYS - 1);
        let shown = *local_day(first, zone).start()..=as_of.now;
        let has_records = snapshot.cronjob.history.get().past().times_within(&shown).next().is_some()
            || !snapshot.outstanding(as_of).within(&shown).is_empty();
        if !snapshot.tracks_every_time() && !has_records {
            return None;
        }

        let dates = Vec::from_iter(first.iter_days().take(DAYS as usize));
        let open_day = open_day.filter(|date| dates.contains(date));
        let row = |member: &CronJobSnapshot, relation| Row::new(member, relation, &dates, zone, open_day, as_of);
        let (upstreams, dependents) = (snapshot.upstreams(), snapshot.dependents());
        let mut rows = Vec::from_iter(upstreams.iter().take(MAX_NEIGHBOURS).map(|it| row(it, Some("upstream"))));
        rows.push(row(snapshot, None));
        rows.extend(dependents.iter().take(MAX_NEIGHBOURS).map(|it| row(it, Some("dependent"))));
        let month = |date: &NaiveDate| if date.day() == 1 { date.format("%b").to_string() } else { String::new() };
        Some(Self {
            zone,
            months: dates.iter().map(month).collect(),
            omitted_rows: upstreams.len() + 1 + dependents.len() - rows.len(),
            rows,
            open_day,
        })
    }

    pub(super) fn is_open(&self, cell: &Cell) -> bool {
        self.open_day == Some(cell.date)
    }

    /// The states that its cells have, the worst first.
    pub(super) fn legend(&self) -> Vec<TimeState> {
        let cells = self.rows.iter().flat_map(|row| &row.cells).filter_map(|cell| Some(cell.worst?.0));
        let mut states =
            Vec::from_iter(cells.chain(self.rows.iter().flat_map(|row| &row.open_times).map(|it| it.state)));
        states.sort_unstable_by(|one, other| other.cmp(one));
        states.dedup();
        states
    }
}

impl Row {
    fn new(
        snapshot: &CronJobSnapshot,
        relation: Option<&'static str>,
        dates: &[NaiveDate],
        zone: Zone,
        open_day: Option<NaiveDate>,
        as_of: AsOf,
    ) -> Self {
        let (mut cells, mut open_times) = (Vec::new(), Vec::new());
        snapshot.with_states(as_of, |states| {
            let mut examined = 0;
            for &date in dates.iter().rev() {
                let is_whole = examined < MAX_EXAMINED || Some(date) == open_day;
                let times = states.times_on(&local_day(date, zone), if is_whole { MAX_EXAMINED } else { 2 });
                examined += times.len();
                let times = Vec::from_iter(times.into_iter().map(|at| (states.of(at), at)));
                let (worst, has_several_times) = (times.iter().copied().max(), times.len() > 1);
                cells.push(Cell { date, worst, has_several_times, is_tab_stop: false });
                if Some(date) == open_day {
                    open_times = listed(&times);
                }
            }
        });
        if let Some(newest) = cells.iter_mut().find(|cell| cell.worst.is_some()) {
            newest.is_tab_stop = true;
        }
        cells.reverse();
        let key = &snapshot.cronjob.key;
        let path = path_of(wire(snapshot.cronjob.flavor).group, &key.namespace, &key.name);
        Self { name: key.name.clone(), path, relation, cells, open_times }
    }

    /// The URL of the explanation of its time `at`.
    pub(super) fn time_link(&self, at: &WallTime) -> String {
        format!("{}?time={}", self.path, rfc3339(at))
    }

    /// The URL that explains the only time of `cell`, or else opens its day on the page with this `path`.
    pub(super) fn cell_link(&self, cell: &Cell, path: &str) -> String {
        match cell.worst {
            Some((_, at)) if !cell.has_several_times => self.time_link(&at),
            _ => format!("{path}?day={}", cell.date),
        }
    }

    /// The text of `cell`, which has this `state`, for its tooltip and for screen readers.
    pub(super) fn caption(&self, cell: &Cell, state: &TimeState) -> String {
        let remark = if cell.has_several_times { " is the worst of its times" } else { "" };
        format!("{}, {}: {state}{remark}", self.name, cell.date.format("%a %-d %b"))
    }
}

fn listed(times: &[(TimeState, WallTime)]) -> Vec<StateRange> {
    let mut ranges = Vec::new();
    for &(state, at) in times {
        if times.len() > MAX_OPEN_TIMES {
            StateRange::append(&mut ranges, at, state);
        } else {
            ranges.push(StateRange { from: at, to: at, count: 1, state });
        }
    }
    ranges
}
