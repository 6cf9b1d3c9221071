//! The memory and processor time of a process.

/// None of these failures happens on a machine that can run the measurement.
pub const SURPRISE: &str = "a measurement ends at the first surprise";

/// A field of `/proc/PID/status`, such as `VmRSS:`, in KiB.
pub fn memory_kib(process: u32, field: &str) -> f64 {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).expect(SURPRISE);
    let kib = status.lines().find_map(|line| line.strip_prefix(field)?.split_whitespace().next());
    kib.unwrap_or_else(|| panic!("process {process} has exited")).parse().expect(SURPRISE)
}

pub fn processor_seconds(process: u32) -> f64 {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat")).expect(SURPRISE);
    let user_and_system = stat.rsplit(')').next().expect(SURPRISE).split_whitespace().skip(11).take(2);
    user_and_system.map(|ticks| ticks.parse::<f64>().expect(SURPRISE) / 100.0).sum()
}
