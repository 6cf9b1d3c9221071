//! Packets for a hosted program: neither decoding nor delivering them panics, and re-encoding preserves them.
//! Nor does decoding the same bytes as machine code, as an executable, as a fact, as a shell command,
//! as a DNS query, as a record of the overlay, as a cached set-up or as a known protocol.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    scenario::application_readers::wire::fuzz_wire(bytes);
    scenario::fuzz_setup_cache(bytes);
    oracles::fuzz_fact(bytes);
    // Hosted programs exist only on this platform.
    #[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
    {
        hosted::fuzz_packets(bytes);
        hosted::fuzz_instructions(bytes);
        hosted::fuzz_record(bytes);
        hosted::fuzz_shell(bytes);
        hosted::fuzz_executable(bytes);
    }
});
