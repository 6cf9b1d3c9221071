//! Tables for terminals.

use std::io::Write;
use tabwriter::TabWriter;

/// Aligns the tab-separated cells of `lines`. Give each line all its tabs: a column ends at a line that lacks it.
pub fn table(lines: &str) -> String {
    let mut writer = TabWriter::new(Vec::new());
    writer.write_all(lines.as_bytes()).expect("memory takes every write");
    String::from_utf8_lossy(&writer.into_inner().expect("memory takes every write")).into_owned()
}

#[test]
fn a_long_cell_widens_its_column_and_an_empty_one_keeps_it() {
    let aligned = table("NODE\tPID\tSTATE\ndss_store-0\t\tdown\n");
    assert_eq!(aligned, "NODE         PID  STATE\ndss_store-0       down\n");
}
