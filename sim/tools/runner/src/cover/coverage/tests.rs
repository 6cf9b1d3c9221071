//! Tests reports on a file with known counts.

use super::*;
use proptest::prelude::*;

const TEXT: &str = "fn put() {
    if queue.len() > QUEUE_MAX {
        if a < \"<b>\" {
            refuse();
        }
    }
    write()?;
}
fn idle() {
    rest();
}
";

/// The probes are: `put`, the limit, the inner `if` and its `else`, the limit's `else`, the `?`, and `idle`.
fn counted(counts: [u64; 7]) -> Coverage {
    let (mut coverage, _) = Coverage::instrument([("a/src/lib.rs".to_owned(), TEXT.to_owned())].into()).unwrap();
    coverage.add_counts(&counts, 1);
    coverage
}

fn usual() -> Coverage {
    counted([3, 0, 0, 0, 3, 0, 0])
}

fn gaps(coverage: &Coverage) -> Vec<(Kind, u32, usize)> {
    coverage.gaps().iter().map(|gap| (gap.kind, gap.line, gap.lines)).collect()
}

#[test]
fn the_percentage_of_a_file_comes_from_the_given_counts_alone() {
    let percentage = |counts: &[u64]| usual().percentages(counts)["a/src/lib.rs"];
    assert_eq!([percentage(&[]), percentage(&[0, 0, 0, 0, 0, 0, 9]), percentage(&[1; 7])], [0.0, 20.0, 100.0]);
}

#[test]
fn a_gap_stands_for_all_that_lies_behind_it() {
    assert_eq!(gaps(&usual()), [(Kind::Limit, 2, 2), (Kind::Exit, 7, 0), (Kind::Function, 9, 1)]);
    let Totals { lines, branches, written_branches } = usual().totals();
    assert_eq!([lines, branches, written_branches].map(|it| it.to_string()), ["40 % of 5", "20 % of 5", "25 % of 4"]);
}

#[test]
fn shards_add_up_unless_their_sources_differ() {
    let mut merged = usual();
    merged.merge(Coverage::decode(counted([1, 1, 1, 0, 0, 1, 1]).stored().as_bytes()).unwrap()).unwrap();
    assert_eq!((gaps(&merged), merged.runs), (vec![(Kind::Branch, 3, 0)], 2));
    let mut other = usual();
    other.files[0].text.push_str("// More.");
    assert!(merged.merge(other).is_err_and(|why| why.contains("a/src/lib.rs")));
}

#[test]
fn a_change_shows_its_own_gaps_even_behind_an_older_one() {
    let of = |lines| usual().of_changes(&[("/p/a/src/lib.rs".into(), vec![lines])].into(), "/p".as_ref());
    assert_eq!(gaps(&of(3..5)), [(Kind::Block, 2, 2)]);
    assert_eq!(of(3..5).totals().branches, Share { reached: 0, of: 2 });
    assert_eq!(gaps(&of(7..8)), [(Kind::Exit, 7, 0)]);
    assert_eq!(gaps(&of(8..9)), []);
}

#[test]
fn the_tracefile_has_functions_branches_and_lines() {
    let expected = "TN: SF:a/src/lib.rs FN:1,put@1 FN:9,idle@9 FNDA:3,put@1 FNDA:0,idle@9 FNF:2 FNH:1 \
        BRDA:2,0,1,0 BRDA:3,0,2,- BRDA:3,0,3,- BRDA:2,0,4,3 BRDA:7,0,5,0 BRF:5 BRH:1 \
        DA:1,3 DA:2,3 DA:3,0 DA:4,0 DA:7,3 DA:9,0 DA:10,0 LF:7 LH:3 end_of_record ";
    assert_eq!(usual().lcov().replace('\n', " "), expected);
}

#[test]
fn code_stays_text_in_the_page_and_each_gap_links_to_its_line() {
    let page = usual().page("<i>");
    assert!(!page.contains("<b>") && !page.contains("<i>"));
    assert!(page.contains("href=\"#f0-2\"") && page.contains("id=\"f0-2\""));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..Default::default() })]

    #[test]
    fn damaged_coverage_is_refused_or_reported_without_a_panic(at: prop::sample::Index, digit in b'0'..=b'9') {
        let mut bytes = usual().stored().into_bytes();
        let digits: Vec<usize> = (0..bytes.len()).filter(|at| bytes[*at].is_ascii_digit()).collect();
        bytes[*at.get(&digits)] = digit;
        if let Ok(coverage) = Coverage::decode(&bytes) {
            prop_assert!(coverage.lcov().ends_with("end_of_record\n") && coverage.page("").ends_with("</html>\n"));
        }
    }
}
