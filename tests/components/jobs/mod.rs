//! Job reconciles against a model of the API server: their exact requests, every named rule, and interruptions at every
//! request.

mod cuts;
mod doubts;
mod objects;
mod rules;
mod server;
mod traces;
mod world;
