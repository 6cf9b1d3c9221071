//! The files of `/etc` and `/proc`.

use crate::conformance::{Notes, conform};
use crate::disk::{has_restarted, number, outcomes, struck, sync};
use crate::harness::{alone, said, say};
use std::fs::{self, File};
use std::net::ToSocketAddrs;
use std::os::fd::AsRawFd;
use std::path::Path;

conform!(proc_has_the_formats_of_linux);

fn read(path: &str) -> String {
    fs::read_to_string(path).unwrap()
}

fn proc_has_the_formats_of_linux(folder: &Path, notes: &mut Notes) {
    for name in ["self/stat", "self/statm", "loadavg", "uptime", "sys/net/core/somaxconn"] {
        notes.value(name, read(&format!("/proc/{name}")).split_whitespace().count());
    }
    for line in read("/proc/self/limits").lines() {
        notes.value("limit", [&line[..26], line[68..].trim()]);
    }
    for (name, key) in
        [("meminfo", "MemAvailable:"), ("self/status", "VmRSS:"), ("cpuinfo", "cpu cores"), ("stat", "cpu0")]
    {
        let text = read(&format!("/proc/{name}"));
        notes.value(key, text.lines().find(|line| line.starts_with(key)).unwrap().split_whitespace().count());
    }
    notes.value("self", fs::read_link("/proc/self").unwrap() == Path::new(&std::process::id().to_string()));
    notes.value("arguments", read("/proc/self/cmdline").split_terminator('\0').eq(std::env::args()));
    notes.value("program", std::env::current_exe().unwrap().is_file());
    fs::write(folder.join("file"), "text").unwrap();
    let file = File::open(folder.join("file")).unwrap();
    let link = format!("/proc/self/fd/{}", file.as_raw_fd());
    notes.value(
        "descriptor",
        (read(&link), fs::read_dir("/proc/self/fd").unwrap().flatten().any(|it| it.path() == Path::new(&link))),
    );
    notes.result("below a file", fs::read("/proc/uptime/x"));
}

#[test]
fn etc_describes_the_node() {
    let program = || {
        let address = ("program-0", 0).to_socket_addrs().unwrap().next().unwrap().ip();
        assert!(read("/etc/hosts").contains(&format!("\n{address} program-0\n")));
        assert!(fs::read("/etc/localtime").unwrap().ends_with(b"\nUTC0\n"));
        assert_eq!(number(fs::remove_file("/etc/passwd")), libc::EACCES);
        say((read("/etc/hostname"), read("/etc/machine-id").len()));
    };
    assert_eq!(said(&alone(program), 0), [r#"("program-0\n", 33)"#]);
}

#[test]
fn the_disk_hides_them() {
    let server = || {
        if has_restarted() {
            return say([read("/etc/hostname"), read("/etc/group")[..4].to_owned()]);
        }
        fs::write("/etc/hostname", "mine").unwrap();
        sync("/etc/hostname");
        sync("/etc");
        fs::create_dir("/proc").unwrap();
        fs::create_dir_all("/proc/self/more").unwrap();
    };
    assert_eq!(outcomes(&struck(server, "power_loss", "")), [r#"["mine", "root"]"#]);
}
