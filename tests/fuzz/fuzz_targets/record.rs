//! Log records: reading always advances and ends, and every record that is read encodes to the same bytes.
#![no_main]

use contract::codec::{RecordAt, read_record, record_size_at, write_record};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|log: &[u8]| {
    let mut offset = 0;
    loop {
        let size = record_size_at(0, &log[offset..]);
        match read_record(log, offset) {
            RecordAt::Record(body, next) => {
                assert_eq!(size, Some((next - offset) as u64));
                let mut again = Vec::new();
                write_record(body, &mut again).expect("what was read fits");
                assert_eq!(again, log[offset..next], "a record has one spelling");
                offset = next;
            }
            RecordAt::Damaged { resumes_at: Some(next) } => {
                assert!(next > offset, "reading gets on");
                offset = next;
            }
            RecordAt::Damaged { resumes_at: None } | RecordAt::End => break,
        }
    }
});
