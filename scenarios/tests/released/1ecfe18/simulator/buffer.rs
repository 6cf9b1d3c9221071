//! Stands for a source file in ran.txt.
