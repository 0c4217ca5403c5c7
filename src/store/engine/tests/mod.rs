//! Tests of the engine and its file.

mod checkpoint;
mod crash;
mod damage;
mod files;
mod map;
mod pages;
mod runs;
mod shrink;
