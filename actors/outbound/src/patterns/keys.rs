//! Keys that announce themselves: most services start theirs with a fixed prefix.

use super::scan::{ALPHANUMERIC, BASE64, EITHER_BASE64, padded};
use super::shape;
use std::ops::Range;

/// The length of the shortest key.
pub const SHORTEST: usize = 20;

// A prefix and a random tail are not enough: `msg_…` and `call_…` are identifiers that the service needs back.
pattern! {
    KEYS = r"
        \b (?: sk | rk | pk | xai | pplx | pypi | nvapi | tvly | tskey | xkeysib | xapp | GOCSPX | PMAK | NRAK | sq0csp
          | sq0atp ) - [\w-]{20,}
      | (?: gh[pousr] | npm ) _ [A-Za-z0-9]{30,} | github_pat_ \w{22,} | xox[a-z] - [A-Za-z0-9-]{10,}
      | (?: glpat | \b gl (?: rt | dt | ptt | cbt ) ) - [\w-]{20,} (?: \. \w+ )*
      | \b (?: sk | hf | gsk | r8 | whsec | shp(?: at | ss | ca | pa ) | do[opr]_v1 | sbp | glsa | glc | ntn | figd
          | lsv2 | pcsk | nfp
             | sntry[su] | rubygems | secret ) _ [\w-]{24,}
      | \b [a-z]{2,10} _ (?: live | test | pat | sk | api | secret ) _ [\w-]{16,}
      | \b (?: AKIA | ASIA ) [A-Z0-9]{16} \b | \b (?: AIza | ATATT | AGE-SECRET-KEY- ) [\w-]{35,}
      | \b (?: dapi | key- | SK ) [0-9a-f]{32} \b
      | \b (?: SG | ya29 | hv[sbr] | dp\.[ps]t ) \. [\w-]{20,} (?: \. [\w-]{20,} )*
      | \b eyJ [\w-]{8,} \. [\w-]* (?: \. [\w-]{8,} )+                      # JSON web tokens
      | (?: hooks\.slack\.com/[a-z]+ | /api/webhooks ) / [\w/-]{24,}"
}

/// Finds keys in the long runs of token characters.
pub fn find(text: &[u8], runs: &[Range<usize>], found: &mut Vec<Range<usize>>) {
    for run in runs {
        let keys = KEYS.find_iter(&text[run.clone()]).map(|key| run.start + key.start()..run.start + key.end());
        let keys = keys.filter(|key| has_generated_tail(&text[key.clone()]) && !is_chance(text, key));
        found.extend(keys.map(|key| key.start..padded(text, key.end)));
    }
}

/// Rejects `sk-folding-cube-container` and `sk-xxxxxxxx…`.
fn has_generated_tail(key: &[u8]) -> bool {
    let is_generated = |part: &[u8]| {
        let varies = part[4..].iter().any(|byte| *byte != part[4]);
        varies && (shape::has_digit(part) || shape::irregularity(part) >= 33 || part.iter().all(u8::is_ascii_uppercase))
    };
    let tail = &key[key.len().saturating_sub(32).max(4)..];
    ALPHANUMERIC.runs(key, 0..key.len(), 16).any(|part| is_generated(&key[part])) || shape::is_random(tail)
}

/// An image in base64 contains `/AIza` by chance. A key is not in the middle of a long run of base64.
fn is_chance(text: &[u8], key: &Range<usize>) -> bool {
    key.start.checked_sub(64).is_some_and(|from| {
        let before = &text[from..key.start];
        let is_url_safe = EITHER_BASE64.covers(before) && !before.contains(&b'/') && !before.contains(&b'+');
        BASE64.covers(&text[from..key.end]) || (is_url_safe && shape::is_random(before))
    })
}
