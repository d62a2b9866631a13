//! Writes the entry about several CronJobs of an outbreak. None of them is shown under the output of another cause.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};

use super::outbreak::{Condition, Member, MemberTurn, Outbreak, id_of};
use super::repair::Outage;
use super::{MAX_DETAIL_BYTES, MAX_SHARED_OUTPUT_BYTES, code_block, code_span, with_links};
use crate::model::{CauseKey, Notification, NotificationKind, ObjectKey};
use crate::notify::text::{self, MessageContext};

/// The limit for a list of CronJobs.
const MAX_NAMES_BYTES: usize = 180;
const MAX_NAMESPACES_BYTES: usize = 120;
/// How many causes an entry about several shows, and the bytes that their outputs share.
const MOST_CAUSES: usize = 4;
const MAX_CAUSES_BYTES: usize = 640;
/// Two entries of this size fit into one message, with the lines between them.
const MAX_SIBLING_BYTES: usize = MAX_DETAIL_BYTES / 2 - 2;
const MAX_SIBLING_OUTPUT_BYTES: usize = 160;
/// The limit for commands that name each CronJob.
pub(super) const MAX_COMMANDS_BYTES: usize = 600;

/// The state of one or more causes at an update of their outbreak.
pub(super) struct Report {
    /// All that have had one of those causes and that no earlier all-clear has covered, sorted.
    pub(super) members: Vec<Member>,
    /// How many others were suspended with one whose end is in `news`, and still are. An earlier all-clear has covered
    /// them, so they are no part of a new outage.
    still_suspended: usize,
    /// How many have had one of those causes, also before an earlier all-clear.
    pub(super) ever_affected: usize,
    /// Those that the update is about, in the order of their notifications.
    pub(super) news: Vec<Member>,
    has_several_causes: bool,
    /// Whether it has the first news of a cause.
    pub(super) is_new: bool,
    /// Whether it is one of the two entries of a large outbreak's update, which must fit into one message.
    pub(super) shares_message: bool,
}

/// A part of an entry.
enum Part {
    Needed(String),
    /// It is left out if the entry would be too long.
    Optional(String),
}

impl Part {
    fn text(&self) -> &str {
        let (Self::Needed(text) | Self::Optional(text)) = self;
        text
    }
}

impl Report {
    pub(super) fn new(outbreak: &Outbreak, notifications: &[Arc<Notification>], has_sibling: bool) -> Self {
        let mut seen = FxHashSet::default();
        let distinct = notifications.iter().filter(|notification| seen.insert(&notification.uid));
        let news = Vec::from_iter(distinct.filter_map(|it| outbreak.members.get(&id_of(it))).cloned());
        let has_several_causes = news.iter().any(|member| !member.has_cause(&news[0].cause));
        let is_covered =
            |member: &&Member| has_several_causes || news.first().is_some_and(|it| member.has_cause(&it.cause));
        let all_clears = BTreeSet::from_iter(news.iter().filter_map(|member| member.all_clear));
        let is_new = news.iter().any(|member| member.turn == MemberTurn::First);
        let covered = outbreak.members.values().filter(is_covered);
        let past = covered.clone().filter(|member| !member.is_counted_with(&all_clears));
        let ended = news.iter().filter(|member| member.condition.has_ended());
        let outages = BTreeSet::from_iter(ended.filter_map(|member| member.suspended_in));
        Self {
            members: covered.clone().filter(|member| member.is_counted_with(&all_clears)).cloned().collect(),
            still_suspended: past.filter(|member| member.is_suspended_since(&outages)).count(),
            ever_affected: covered.count(),
            news,
            has_several_causes,
            is_new,
            shares_message: has_sibling && outbreak.is_large() && !is_new,
        }
    }

    pub(super) fn entry(&self, context: MessageContext) -> String {
        let Some(example) = example_of(&self.members) else { return String::new() };
        let (kind, word) = (example.problem.kind, &example.problem.cause);
        let word = word.as_ref().map(|word| format!(": {}", code_span(word, 60))).unwrap_or_default();
        let remark = if self.has_several_causes { " with different causes" } else { "" };
        let affected = self.affected();
        let new_problems = cronjobs(&self.news, |it| !it.condition.has_ended());
        let has_ending = new_problems.len() < self.news.len();
        let (max_bytes, output_bytes) = if self.shares_message {
            (MAX_SIBLING_BYTES, MAX_SIBLING_OUTPUT_BYTES)
        } else {
            (MAX_DETAIL_BYTES, MAX_SHARED_OUTPUT_BYTES)
        };

        let mut parts = Vec::new();
        if has_ending {
            parts.push(Part::Needed(self.outcome()));
        }
        if new_problems.is_empty() {
            let (subject, since) = (if self.members.len() == 1 { "It" } else { "They" }, since(&self.members));
            parts.push(Part::Needed(format!("{subject} had {}{remark} since {since}{word}", participle(kind))));
        } else {
            let (subject, since) = (subject(affected.len(), kind), since(&affected));
            parts.push(Part::Needed(format!("*{subject}{remark}*{word} (since {since})")));
        }
        if self.has_several_causes {
            parts.extend(self.some_causes(context));
        } else {
            parts.push(Part::Needed(format!("For example {}:", code_span(&example.problem.cronjob.to_string(), 120))));
            parts.extend(evidence(&example.problem, context, output_bytes).map(Part::Needed));
            parts.extend(named("Latest", &new_problems));
        }
        let incomplete = selected(&self.members, |it| it.condition == Condition::Incomplete && it.repair.is_none());
        if has_ending && !incomplete.is_empty() {
            parts.push(Part::Needed(outstanding_step(&incomplete)));
        }
        // The command matters more than the lists that follow.
        let bytes_left = max_bytes.saturating_sub(parts.iter().map(|part| part.text().len() + 1).sum());
        if has_ending {
            parts.extend(named("Still broken", &self.in_condition(Condition::Broken)));
            parts.extend(named("Latest recoveries", &cronjobs(&self.news, |it| it.condition == Condition::Recovered)));
        }
        if !new_problems.is_empty() {
            parts.push(Part::Optional(format!("Namespaces: {}", namespaces(&cronjobs(&affected, |_| true)))));
        }
        let next_step = self.next_step(&example.problem, has_ending);
        let bytes_left = bytes_left.saturating_sub(next_step.as_ref().map_or(0, |step| step.len() + 1));
        let outage = Outage {
            members: &self.members,
            has_one_failure: self.has_one_failure(&example.problem),
            is_ending: has_ending,
        };
        parts.extend(outage.step(bytes_left).into_iter().chain(next_step).map(Part::Needed));
        let text = joined(parts, max_bytes);
        if self.has_several_causes { text } else { with_links(text, &example.problem, context, max_bytes) }
    }

    /// The members that still have the problem, as far as the receiver has been notified.
    fn affected(&self) -> Vec<Member> {
        let has_lapses = self.members.iter().any(|member| member.has_lapse);
        let is_affected = |member: &&Member| if has_lapses { member.has_lapse } else { !member.condition.has_ended() };
        self.members.iter().filter(is_affected).cloned().collect()
    }

    fn in_condition(&self, condition: Condition) -> Vec<ObjectKey> {
        let mut cronjobs = cronjobs(&self.members, |member| member.condition == condition);
        cronjobs.sort();
        cronjobs
    }

    /// The causes with the most new problems, each with its own CronJobs.
    fn some_causes(&self, context: MessageContext) -> Vec<Part> {
        let mut by_cause: FxHashMap<&CauseKey, Vec<Member>> = FxHashMap::default();
        for member in self.news.iter().filter(|member| !member.condition.has_ended()) {
            by_cause.entry(&member.cause).or_default().push(member.clone());
        }
        let mut groups = Vec::from_iter(by_cause.into_values());
        groups.sort_by_key(|group| (Reverse(group.len()), group[0].problem.cronjob.clone()));
        let others = groups.split_off(groups.len().min(MOST_CAUSES)).concat();
        let mut parts = Vec::new();
        for group in &groups {
            let names = group.iter().map(|member| code_span(&member.problem.cronjob.to_string(), 120));
            let shown =
                evidence(&group[0].problem, context, MAX_CAUSES_BYTES / groups.len().max(2)).unwrap_or_default();
            parts.push(Part::Optional(format!("{}:\n{shown}", list(names, MAX_NAMESPACES_BYTES))));
        }
        parts.extend(named("With other causes", &cronjobs(&others, |_| true)));
        parts
    }

    fn outcome(&self) -> String {
        let number = |condition| self.in_condition(condition).len();
        let (recovered, incomplete) = (number(Condition::Recovered), number(Condition::Incomplete));
        let run_again = if incomplete == 1 { "runs again" } else { "run again" };
        let mut parts = Vec::new();
        if recovered == 0 && incomplete > 0 {
            parts.push(format!("*{} {run_again}*, with outstanding times", count(incomplete)));
        } else {
            parts.push(format!("*{} recovered*", count(recovered)));
            parts.extend((incomplete > 0).then(|| format!("{incomplete} {run_again} with outstanding times")));
        }
        for (cronjobs, words) in [
            (number(Condition::Deleted), "deleted without recovering"),
            (number(Condition::Acknowledged) + self.still_suspended, "suspended or no longer watched"),
            (number(Condition::Broken), "still broken"),
        ] {
            if cronjobs > 0 {
                parts.push(format!("{cronjobs} {words}"));
            }
        }
        parts.join(", ")
    }

    /// Whether a manual run would overcome the problem of each member once that of one is fixed.
    fn has_one_failure(&self, example: &Notification) -> bool {
        let has_lapses = example.lapse.is_some() && self.members.iter().any(|member| member.has_lapse);
        !self.has_several_causes && example.kind != NotificationKind::Stuck && !has_lapses
    }

    /// The repair of a lapse, or else the command that lists the remaining CronJobs, unless those are to run again.
    fn next_step(&self, example: &Notification, has_ending: bool) -> Option<String> {
        let lapsed = selected(&self.members, |member| member.has_lapse);
        if let Some(lapse) = &example.lapse
            && !lapsed.is_empty()
            && !self.has_several_causes
        {
            return Some(repair_step(&lapse.repair, &lapsed));
        }
        let remaining =
            if has_ending { self.in_condition(Condition::Broken) } else { cronjobs(&self.affected(), |_| true) };
        let scope = scope_of(&remaining)?;
        let is_rerun = has_ending && self.has_one_failure(example);
        (!is_rerun).then(|| format!("Next: {}", code_span(&format!("kubectl cron list {scope} --unhealthy"), 200)))
    }
}

/// The member whose output and links are shown: a broken one if there is any, and preferably of a scheduled run.
fn example_of(members: &[Member]) -> Option<&Member> {
    members.iter().min_by_key(|it| {
        (!it.has_lapse, it.condition != Condition::Broken, it.condition.has_ended(), it.problem.request.is_some())
    })
}

/// The excerpt of the output, below the message unless that only has an exit code.
fn evidence(problem: &Notification, context: MessageContext, bytes: usize) -> Option<String> {
    let output = context.termination_message(problem).filter(|_| problem.lapse.is_none());
    let Some(output) = output else { return code_block(problem.message.as_deref()?, bytes) };
    let excerpt = code_block(&output, bytes)?;
    match &problem.message {
        Some(message) if problem.symptoms(false).cause().is_some() => {
            Some(format!("{}\n{excerpt}", code_span(message, bytes / 2)))
        }
        _ => Some(excerpt),
    }
}

fn joined(mut parts: Vec<Part>, max_bytes: usize) -> String {
    loop {
        let text = Vec::from_iter(parts.iter().map(Part::text)).join("\n");
        match parts.iter().rposition(|part| matches!(part, Part::Optional(_))) {
            Some(last) if text.len() > max_bytes => _ = parts.remove(last),
            _ => return text,
        }
    }
}

fn cronjobs(members: &[Member], is_wanted: impl Fn(&Member) -> bool) -> Vec<ObjectKey> {
    members.iter().filter(|member| is_wanted(member)).map(|member| member.problem.cronjob.clone()).collect()
}

fn since(members: &[Member]) -> String {
    let first = members.iter().min_by_key(|member| member.since);
    first.map(|member| member.problem.local_time(member.since)).unwrap_or_default()
}

fn named(label: &str, cronjobs: &[ObjectKey]) -> Option<Part> {
    (!cronjobs.is_empty()).then(|| Part::Optional(format!("{label}: {}", names(cronjobs))))
}

fn count(cronjobs: usize) -> String {
    if cronjobs == 1 { "1 CronJob".to_owned() } else { format!("{cronjobs} CronJobs") }
}

fn subject(cronjobs: usize, kind: NotificationKind) -> String {
    let predicate = if kind == NotificationKind::Stuck && cronjobs > 1 { "are stuck" } else { text::predicate(kind) };
    format!("{} {predicate}", count(cronjobs))
}

fn participle(kind: NotificationKind) -> &'static str {
    if kind == NotificationKind::Stuck { "been stuck" } else { text::predicate(kind) }
}

/// What a command needs to select a CronJob. The order puts those together that one command can name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Selected {
    pub(super) api_flag: &'static str,
    pub(super) key: ObjectKey,
}

impl Selected {
    pub(super) fn of(notification: &Notification) -> Self {
        Self { api_flag: notification.api_flag, key: notification.cronjob.clone() }
    }
}

/// The wanted ones of `members`, sorted.
fn selected(members: &[Member], is_wanted: impl Fn(&Member) -> bool) -> Vec<Selected> {
    let problems = members.iter().filter(|member| is_wanted(member)).map(|member| &member.problem);
    let mut cronjobs = Vec::from_iter(problems.map(|problem| Selected::of(problem)));
    cronjobs.sort();
    cronjobs
}

pub(super) fn keys(cronjobs: &[Selected]) -> Vec<ObjectKey> {
    cronjobs.iter().map(|cronjob| cronjob.key.clone()).collect()
}

/// One line with a command for each group of `cronjobs` that can be named together. `command` gets their names, and the
/// flags that they share.
pub(super) fn command_line(cronjobs: &[Selected], command: impl Fn(&str, &str) -> String) -> String {
    let are_siblings =
        |one: &Selected, other: &Selected| one.api_flag == other.api_flag && one.key.namespace == other.key.namespace;
    let of_group = |siblings: &[Selected]| {
        let names = Vec::from_iter(siblings.iter().map(|cronjob| &*cronjob.key.name)).join(" ");
        command(&names, &format!("-n {}{}", siblings[0].key.namespace, siblings[0].api_flag))
    };
    Vec::from_iter(cronjobs.chunk_by(are_siblings).map(of_group)).join("; ")
}

/// One command line that repairs `lapsed`, or as many as fit. `--all` would include other teams' CronJobs.
fn repair_step(repair: &str, lapsed: &[Selected]) -> String {
    let line = |count| command_line(&lapsed[..count], |names, flags| format!("kubectl cron {repair} {names} {flags}"));
    let fitting = most_that_fit(lapsed.len(), MAX_COMMANDS_BYTES, line);
    let line = code_span(&line(fitting), MAX_COMMANDS_BYTES);
    if fitting == lapsed.len() {
        return format!("Next: {line}");
    }
    format!(
        "Next, for {fitting} of them: {line}\n`kubectl cron doctor --all-namespaces` gives the commands for the others."
    )
}

/// Names the CronJobs whose outstanding times need a check, or have a run already. `explain` says which.
fn outstanding_step(incomplete: &[Selected]) -> String {
    let explain =
        |it: &Selected| format!("kubectl cron explain {} -n {}{}", it.key.name, it.key.namespace, it.api_flag);
    let line = |count| Vec::from_iter(incomplete[..count].iter().map(explain)).join("; ");
    let fitting = most_that_fit(incomplete.len(), MAX_NAMES_BYTES, line);
    let step =
        format!("To see outstanding times, and how to run them: {}", code_span(&line(fitting), MAX_COMMANDS_BYTES));
    let rest = keys(&incomplete[fitting..]);
    let Some(scope) = scope_of(&rest) else { return step };
    format!("{step}\n{} more: {}", rest.len(), code_span(&format!("kubectl cron list {scope} --unhealthy"), 200))
}

/// For how many of `total` CronJobs the command `line` is short enough. It is at least one.
pub(super) fn most_that_fit(total: usize, max_bytes: usize, line: impl Fn(usize) -> String) -> usize {
    (1..=total).take_while(|count| line(*count).len() <= max_bytes).last().unwrap_or(1)
}

/// The flag that selects the namespaces of `cronjobs`, or `None` if there are none.
pub(super) fn scope_of(cronjobs: &[ObjectKey]) -> Option<String> {
    let first = &cronjobs.first()?.namespace;
    let is_one_namespace = cronjobs.iter().all(|cronjob| cronjob.namespace == *first);
    Some(if is_one_namespace { format!("-n {first}") } else { "--all-namespaces".to_owned() })
}

pub(super) fn names(cronjobs: &[ObjectKey]) -> String {
    list(cronjobs.iter().map(|cronjob| code_span(&cronjob.to_string(), 120)), MAX_NAMES_BYTES)
}

/// The namespaces with the most CronJobs first.
fn namespaces(cronjobs: &[ObjectKey]) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for cronjob in cronjobs {
        *counts.entry(&cronjob.namespace).or_default() += 1;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| Reverse(*count));
    list(
        counts.iter().map(|(namespace, count)| format!("{} ({count})", code_span(namespace, 63))),
        MAX_NAMESPACES_BYTES,
    )
}

/// The items that fit into `max_bytes`, and at least one, followed by the number of the others.
fn list(items: impl ExactSizeIterator<Item = String>, max_bytes: usize) -> String {
    let (total, mut shown, mut bytes) = (items.len(), Vec::new(), 0);
    for item in items {
        bytes += item.len() + 2;
        if bytes > max_bytes && !shown.is_empty() {
            break;
        }
        shown.push(item);
    }
    let others = if shown.len() < total { format!(" and {} more", total - shown.len()) } else { String::new() };
    shown.join(", ") + &others
}
