//! `ddb proxy`. Real nodes show what an application sees, and mock nodes show what the proxy sends, and when.

mod access;
mod choice;
mod command;
mod failover;
mod mock;
mod passing;
mod repetition;
