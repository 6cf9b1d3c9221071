//! What protects data from an operator's commands.

mod archives;
mod edges;
mod locks;
mod settings;
mod writes;
