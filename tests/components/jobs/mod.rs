//! Steps of Jobs against a model of the API server: their exact traces, single syncs, every named rule, and cuts at every request.

mod cuts;
mod doubts;
mod objects;
mod rules;
mod server;
mod traces;
mod world;
