//! Saved forms, refused input, limits, and arbitrary bytes.

use crate::input::{Error, Line, Text, bytes_from, is_marked_text};
use proptest::prelude::{ProptestConfig, any, proptest};
use proptest::{collection::vec, prop_oneof, sample::select, test_runner::RngSeed};
use std::io::{self, Read};

/// Returns one byte per call.
struct Trickle<'b>(&'b [u8]);

impl Read for Trickle<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.0.read(&mut into[..1])
    }
}

fn lines(from: impl Read) -> Vec<Result<Line, Error>> {
    Text::new("f", from).line_bytes_max(12).lines().collect()
}

fn line(number: u64, text: &str) -> Result<Line, Error> {
    Ok(Line { number, text: text.to_owned() })
}

fn encodings(text: &str) -> [Vec<u8>; 3] {
    let utf16 = |bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect();
    [text.into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)]
}

#[test]
fn every_saved_form_gives_the_same_lines() {
    let clean = "Zoë 🦀\n\n \t\n twelve byte";
    for end in ["\n", "\r\n"] {
        let text = clean.replace('\n', end);
        let marked = encodings(&format!("\u{feff}{text}"));
        for saved in marked.into_iter().chain([format!("{text}{end}").into(), text.into()]) {
            assert_eq!(lines(&saved[..]), [line(1, "Zoë 🦀"), line(4, " twelve byte")]);
            assert_eq!(lines(Trickle(&saved)), lines(&saved[..]));
            assert!(Text::new("f", &saved[..]).whole().unwrap().lines().eq(clean.lines()));
        }
    }
    assert_eq!(lines("\u{feff}a\n\u{feff}b".as_bytes()), [line(1, "a"), line(2, "b")]);
}

#[test]
fn a_source_in_utf8_is_unchanged() {
    let text = "\u{feff}a = 1\r\n\nb = 2";
    assert_eq!(Text::new("f", text.as_bytes()).source().unwrap(), text);
    assert_eq!(io::read_to_string(Text::new("f", text.as_bytes()).reader().unwrap()).unwrap(), text[3..]);
    assert_eq!(Text::new("f", &encodings(text)[1][..]).source().unwrap(), text[3..]);
    assert_eq!(lines("\u{fffd}".as_bytes()), [line(1, "\u{fffd}")]);
    assert!(encodings(text).iter().all(|saved| is_marked_text(saved)));
    assert!(!is_marked_text(b"\xff\xfe\x00\x01") && !is_marked_text(b"\xff\xfe\n"));
}

#[test]
fn errors_name_the_line_and_the_cause() {
    for (saved, message) in [
        (&b"a\r\n\nZo\xeb\n"[..], "f, line 3: the byte 0xeb is not UTF-8"),
        (b"a\n\xc3", "f, line 2: the byte 0xc3"),
        (b"ab\nc\0d\0", "f, line 2: it has a zero byte"),
        (b"\xff\xfea\0\n\0b", "f, line 2: it begins as UTF-16"),
        (b"\xff\xfe\x3d\xd8a\0b\0", "f, line 1: it begins as UTF-16"),
        (b"\xff\xfe\0\0a\0\0\0", "f, line 1: it has a zero byte"),
        (b"a\0\n\0", "f, line 1: it has a zero byte"),
        (b"\x1f\x8b\x08", "f, line 1: the byte 0x8b"),
        (b"a\n# b\rc\n", "f, line 2: it has a carriage return"),
        (b"one\rtwo\rthree\rfour\rfive\r", "f, line 1: it has a carriage return"),
        (b"a\nthirteen byte\n", "f, line 2: it is longer than 12 bytes"),
    ] {
        let error = lines(saved).pop().unwrap().unwrap_err().to_string();
        assert!(error.starts_with(message), "{error}");
    }
}

#[test]
fn only_a_parser_gets_a_lone_cr() {
    let text = || Text::new("f", &b"# a\rb = 1\n"[..]);
    assert!(text().whole().unwrap_err().to_string().starts_with("f, line 1: it has a carriage return"));
    assert_eq!(io::read_to_string(text().reader().unwrap()).unwrap(), "# a\rb = 1\n");
}

#[test]
fn endless_input_is_refused() {
    let large = Error::too_large("f", 4);
    assert!(lines(io::repeat(b'a'))[0].is_err());
    assert_eq!(Text::new("f", io::repeat(b'\n')).bytes_max(4).lines().next(), Some(Err(large.clone())));
    assert_eq!(Text::new("f", io::repeat(b'a')).whole(), Err(Error::too_large("f", 16 << 20)));
    assert_eq!(bytes_from("f", io::repeat(0), 4), Err(large));
    assert_eq!(bytes_from("f", &b"\xff\xfe\r\n"[..], 4).unwrap(), b"\xff\xfe\r\n");
}

#[test]
fn a_line_does_not_wait_for_the_next() {
    let mut pipe = Trickle(b"s\nnext\n");
    assert_eq!(Text::new("f", &mut pipe).lines().next(), Some(line(1, "s")));
    assert_eq!(pipe.0, b"next\n");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 5_000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn chunk_boundaries_do_not_matter(
        start in select(vec![&b""[..], b"\xff\xfe", b"\xfe\xff", b"\xef\xbb\xbf"]),
        rest in vec(prop_oneof![9 => select(&b"aaa \r\n\0\xc3\xab\xd8\xdc"[..]), 1 => any::<u8>()], 0..24),
    ) {
        let saved = [start, &rest].concat();
        assert_eq!(lines(Trickle(&saved)), lines(&saved[..]));
    }
}
