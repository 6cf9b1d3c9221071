//! What protects data from an operator's commands.

mod archives;
mod locks;
mod settings;
mod writes;
