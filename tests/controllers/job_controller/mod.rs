//! The Job controller from end to end: the production wiring on the sandbox's API server, under paused time.

mod active_deadline;
mod backlog;
mod burst;
mod case;
mod core;
mod cost;
mod crowd;
mod deadlines;
mod deleted;
mod held;
mod indexed;
mod inside_burst;
mod lifecycle;
mod midnight;
mod nodes;
mod outdated_status;
mod permits;
mod policies;
mod queues;
mod scheduler;
mod time_sensitive;
mod turns;
mod waits;
mod with_cronjobs;
mod world;
