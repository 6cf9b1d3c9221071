//! Forms that must be read, causes that must be named, and round trips.

use super::{Decimal, EdgeList, Options, Separator, name, read, read_file, weight, write, write_verbatim};
use crate::territory::real::{Edge, NamedEdges};
use proptest::test_runner::{Config, RngSeed};
use proptest::{collection, prop_assert_eq, proptest};
use std::io::{Read, Write, repeat};

const CLEAN: &str = "from,to,weight\n007,Zoë b,3\n7,007,1250\n";
const EDGES: [&str; 2] = ["007>Zoë b:3", "7>007:1250"];

fn options(change: impl FnOnce(&mut Options)) -> Options {
    let mut options = Options::default();
    change(&mut options);
    options
}

#[track_caller]
fn list(bytes: impl AsRef<[u8]>, options: &Options) -> EdgeList {
    read(bytes.as_ref(), options, drop).unwrap()
}

fn edges(NamedEdges { names, edges }: &NamedEdges) -> Vec<String> {
    edges.iter().map(|it| format!("{}>{}:{}", names[it.from as usize], names[it.to as usize], it.weight)).collect()
}

#[track_caller]
fn refused(from: impl Read, options: &Options, expected: &str) {
    let error = read(from, options, drop).unwrap_err().to_string();
    assert!(error.contains(expected), "expected {expected:?}: {error}");
}

fn gzip(bytes: impl AsRef<[u8]>) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    encoder.write_all(bytes.as_ref()).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn every_form_gives_the_clean_result() {
    for text in [
        CLEAN,
        CLEAN.trim_end(),
        &CLEAN.replace(',', "\t"),
        &CLEAN.replace(',', " | "),
        &CLEAN.replace('\n', ",\n\n  \n,,,\n"),
        &format!("Edges from A to B, 2020\n,,\n# a comment\n{CLEAN}"),
        &format!("# {CLEAN}"),
        "sep=;\nFROM ;To;Weight\n007;Zoë b;3,0\n7;007;1.250,00\n",
        "\"from\", \"to\", \"weight\"\n\"007\", \"Zoë b\", \"3.0\"\n7,'007,1.25E+03\n",
        ",syn_count,post_root_id,pre_root_id\n0,3,Zoë b,007\n1,1250,007,7\n",
        "source,pre,post,synapses,weight\n\"a\nb\",007,Zoë b,9,3\n5\" disk,7,007,9,1250\n",
        "from,to,weight\n007,Zoë b,1\n\u{feff}from,to,weight\n7,007,1250\n007,Zoë b,2\n",
    ] {
        for text in ["\n", "\r\n", "\r"].map(|end| text.replace('\n', end)) {
            let marked = format!("\u{feff}{text}");
            let utf16: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let members = [gzip(&utf16[..9]), gzip(&utf16[9..])].concat();
            for bytes in [text.as_bytes(), marked.as_bytes(), &utf16, &members] {
                assert_eq!(edges(&list(bytes, &Options::default()).graph), EDGES, "{text:?}");
            }
        }
    }
}

#[test]
fn options_choose_the_columns() {
    let mut named = options(|it| {
        [it.from_column, it.to_column, it.weight_column] = ["cell a", "1", "N"].map(|it| Some(it.to_owned()));
    });
    let found = list("x;Cell A;n;weight\nZoë b;007;3;9\n007;7;1250;9\n", &named);
    assert_eq!(edges(&found.graph), EDGES);
    assert_eq!(found.columns.to_string(), r#"from "Cell A", to "x", weight "n"; ignored: "weight""#);
    refused(&b"x,cell a,weight\n"[..], &named, "--weight-column names none");
    named.unweighted = true;
    assert_eq!(edges(&list("x,cell a,n\na,b,0.5", &named).graph), ["b>a:1"]);
    refused(&b"cell a,x\n"[..], &named, "used twice");
    named.from_column = Some("2".to_owned());
    refused(&b"7,8\n"[..], &named, "use --no-header");
    let mut bare = options(|it| it.no_header = true);
    refused(&b"1;2;3,0\n"[..], &bare, "separator is ambiguous");
    bare.separator = Some(Separator::Space);
    assert_eq!(edges(&list("# a graph\n007 \"Zoë b\" 3\n7 007 1250\n", &bare).graph), EDGES);
}

#[test]
fn what_is_skipped_or_assumed_is_reported() {
    let found = list("Title\npre,post,n\na,'01,5\npre,post,n\na,01,\"\n\"\n", &Options::default());
    assert_eq!(edges(&found.graph), ["a>01:2"]);
    assert_eq!(found.columns.to_string(), r#"from "pre", to "post", weight 1 for each row; ignored: "n""#);
    let expected = ["table: 1", "skipped: 1", "edge: 1", "quotes: 1", "apostrophe: 1", "--weight-column"];
    assert_eq!(found.notes.len(), expected.len());
    assert!(found.notes.iter().zip(expected).all(|(note, end)| note.ends_with(end)), "{:?}", found.notes);
}

#[test]
fn repeated_edges_add_up_across_a_long_file() {
    let (text, mut reports) = (format!("from,to\n{}", "a,b\nb,a\n".repeat(10_000)), Vec::new());
    let found = read(text.as_bytes(), &Options::default(), |rows| reports.push(rows)).unwrap();
    assert_eq!(edges(&found.graph), ["a>b:10000", "b>a:10000"]);
    assert_eq!(reports, [super::PROGRESS_ROWS]);
}

#[test]
fn a_refusal_names_line_and_cause() {
    for (text, expected) in [
        ("", "it is empty"),
        ("u,v,w\na,b,1\nsource,target,5\nb,c,2", "no header"),
        ("from,to,pre,post\n", "line 1: columns 1 (\"from\") and 3 (\"pre\")"),
        ("\nfrom,to,weight,Weight\n", "line 2: columns 3"),
        ("from,to,weight\n\n\"a\nb\",c,1\n\na,b,1.000", "line 6: the weight \"1.000\" is ambiguous"),
        ("from,to,weight\na,b,3,5", "line 2: the table has 3 columns"),
        ("from,to,weight\na,b,3\nTotal,,3", "line 3: an edge needs two vertices"),
        ("from,to,note\na,b,\"x\nc,d,y\n", "line 2: a quote"),
        ("from,to,note\na,b,\"x\nc,d,\"y\"\n", "line 2: a quote"),
        ("from,to,weight\na,b,4294967295\na,b,1", "from \"a\" to \"b\" add up"),
    ] {
        for end in ["\n", "\r\n", "\r"] {
            refused(text.replace('\n', end).as_bytes(), &Options::default(), expected);
        }
    }
    refused(&b"from,to\nZo\xeb,a\n"[..], &Options::default(), "line 2: the byte 0xeb");
    let packed = gzip(CLEAN);
    for cut in 2..packed.len() {
        refused(&packed[..cut], &Options::default(), "truncated");
    }
}

#[test]
fn damaged_identifiers_need_verbatim() {
    for name in ["7.20576E+17", "7,20576E+17", "7.205759406210391e17", "1E+11", "720575940621039000", "7.0"] {
        let text = format!("from;to\n7;{name}\n");
        refused(text.as_bytes(), &Options::default(), &format!("line 2: the name {name:?}"));
        assert_eq!(list(text, &options(|it| it.verbatim = true)).graph.names, ["7", name]);
    }
    for names in [["720575940621039000", "720575940621039145"], ["7e17", "1.0"], ["'t Hooft", "'1'"]] {
        assert_eq!(list(format!("from,to\n{}", names.join(",")), &Options::default()).graph.names, names);
    }
}

#[test]
fn weights_are_never_guessed() {
    for text in ["+1250", "1250.000", "1250,0", "1,250.0", "1\u{a0}250", "1'250", "1.250E+03", "1,25e3", "125e1"] {
        assert_eq!(weight::parse(text, None), Ok(1250), "{text}");
    }
    for text in ["", "0", "-3", "2.5", "2,5", "0.125", "1,250", "1.000", "12 50", "NaN", "inf", "4294967296", "3.0.0"] {
        assert!(weight::parse(text, None).is_err(), "{text}");
    }
    assert_eq!(weight::parse("1.000", Some(Decimal::Point)), Ok(1));
    assert_eq!(weight::parse("1.000", Some(Decimal::Comma)), Ok(1000));
}

#[test]
fn endless_input_meets_a_limit() {
    let (plain, small) = (Options::default(), options(|it| it.size_max = Some(1)));
    refused(repeat(b'a'), &plain, "line 1: it is longer");
    refused(b"from,to\na,\"".chain(repeat(b'\n')), &plain, "line 2: the row exceeds");
    refused(b"from,to\n".chain(repeat(b'\n')), &plain, "empty lines");
    refused(b"from,to\na,".chain(repeat(b'b').take(1001)), &plain, "longer than 1000 bytes");
    refused(b"from,to".chain(repeat(b',').take(20_000)), &plain, "16384 columns");
    let bomb = [gzip("from,to,note\n"), gzip(format!("a,b,{}\n", "x".repeat(100_000))).repeat(50)].concat();
    refused(&bomb[..], &plain, "expands more than 100 times");
    refused(&bomb[..], &small, "larger than 1 MiB");
}

#[test]
fn an_oversized_file_is_refused_unread() {
    let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
    // Reading either would fail with another cause.
    for bytes in [vec![0; 2 << 20], [&[0x1f, 0x8b][..], &[0xff; 2000]].concat()] {
        std::fs::write(&path, bytes).unwrap();
        let error = read_file(&path, &options(|it| it.size_max = Some(1)), drop).unwrap_err();
        assert!(error.message.contains("larger than 1 MiB"), "{error}");
    }
}

#[test]
fn only_endangered_names_are_escaped() {
    for name in "=1+1|+7|-x|@a|007|720575940621039145|1e5|1.10|1/2|5%|(3)|3 PM|SEPT2|true|\t=1|'007".split('|') {
        assert_eq!(name::escape(name), format!("'{name}"));
    }
    for name in ["0", "4294967295", "AVAL", "T4", "pm3", "22c ORN", "May", "'t Hooft"] {
        assert_eq!(name::escape(name), name);
    }
    let graph = list("from,to\n007,a;=1", &Options::default()).graph;
    let mut written = Vec::new();
    write_verbatim(&graph, &mut written).unwrap();
    assert!(written.ends_with(b"\n007,\"a;=1\",1\n"));
}

proptest! {
    #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..Config::default() })]

    #[test]
    fn what_is_written_is_read(
        names in collection::btree_set("['\"=07.,;eE+ \t\r\n\u{feff}a]{1,5}|\\PC{1,4}|[1-9]{15}000|7\\.2E\\+17", 0..20),
        weight in 1u32..,
    ) {
        let chain = (1..names.len() as u32).map(|to| Edge { from: to - 1, to, weight }).collect();
        let (graph, mut written) = (NamedEdges { names: names.into_iter().collect(), edges: chain }, Vec::new());
        write(&graph, &mut written).unwrap();
        prop_assert_eq!(edges(&list(written, &Options::default()).graph), edges(&graph));
    }

    #[test]
    fn no_input_panics(bytes: Vec<u8>, text in "['\"01.,,;e é\r\n]{0,30}", no_header: bool) {
        for start in [&b""[..], b"from,to,weight\n", b"from;to;weight\na;b;", b"\x1f\x8b\x08"] {
            for rest in [&bytes, text.as_bytes()] {
                let _ = read(start.chain(rest), &options(|it| it.no_header = no_header), drop);
            }
        }
    }
}
