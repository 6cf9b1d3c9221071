//! Keys that announce themselves: most services start theirs with a fixed prefix.

use super::scan::{ALPHANUMERIC, BASE64, EITHER_BASE64, padded};
use super::{Proof, shape};
use std::ops::Range;

/// The length of the shortest key.
pub const SHORTEST: usize = 20;
/// The length of the longest key with a short prefix.
const LONGEST: usize = 256;

// A prefix and a random tail are not enough: `msg_…` and `call_…` are identifiers that the service needs back.
pattern! {
    KEYS = r"
        \b (?: sk | rk | pk | xai | pplx | pypi | nvapi | tvly | tskey | xkeysib | xapp | GOCSPX | PMAK | NRAK | sq0csp
          | sq0atp | csk | p8e | pul | dnkey | fio-u | HRKU | NRII | NRAA | pat-(?: na | eu )\d ) - [\w-]{20,}
      | (?: gh[pousr] | npm ) _ [A-Za-z0-9]{30,} | github_pat_ \w{22,} | xox[a-z] - [A-Za-z0-9-]{10,}
      | (?: glpat | \b gl (?: rt | dt | ptt | cbt | agent | oas | imt | soat | ft | ffct ) ) - [\w-]{20,} (?: \. \w+ )*
      | \b (?: sk | hf | gsk | r8 | whsec | shp(?: at | ss | ca | pa ) | do[opr]_v1 | sbp | glsa | glc | ntn | figd
          | lsv2 | pcsk | nfp
          | sntry[su] | rubygems | secret | CLOJARS | CCIPAT | bkua | fo1 | jina | pnu | pscale_(?: tkn | pw | oauth ) | rdme
          | sgp | sq[apu] | tfp | tgp_v1 | wandb_v1 ) _ [\w-]{24,}
      | \b (?: ops_eyJ | fm[12][ar]?_ | ABSK | bedrock-api-key- ) [A-Za-z0-9+/_-]{100,}
      | \b (?: LTAI [[:alnum:]]{20} | AKCp [[:alnum:]]{69} | cmVmd [[:alnum:]]{59} | EZ[AT]K [[:alnum:]]{54}
          | cio [[:alnum:]]{32} | oy2 [a-z0-9]{43} | [0-9a-f]{32} -us \d\d? | pat [[:alnum:]]{14} \. [0-9a-f]{64}
          | [[:alnum:]]{52} JQQJ99 [[:alnum:]]{18,26} | A3- [A-Z0-9]{6} (?: - [A-Z0-9]{5,11} ){4,5}
          | v1\.0- [0-9a-f]{24} - [0-9a-f]{146} ) \b
      | [\w~.]{3} \d Q~ [\w~.-]{31,34} | \b (?: sha256~ | GR1348941 | 1//0 ) [\w-]{20,}
      | \b [[:alnum:]]{14} \.atlasv1\. [\w-]{60,} | \b sl \. (?: u \. )? [\w-]{130,}
      | \b [MNO] [\w-]{23,27} \. [\w-]{6} \. [\w-]{27,38}                    # Discord bots
      | \b [a-z]{2,10} _ (?: live | test | pat | sk | api | secret ) _ [\w-]{16,}
      | \b (?: AKIA | ASIA | ABIA | ACCA ) [A-Z0-9]{16} \b | \b (?: AIza | AT[AC]TT | AGE-SECRET-KEY- ) [\w-]{35,}
      | \b (?: dapi | key- | SK ) [0-9a-f]{32} \b
      | \b (?: SG | ya29 | hv[sbr] | dp\.(?: [cps]t | sa ) | dt0c01 ) \. [\w-]{20,} (?: \. [\w-]{20,} )*
      | \b eyJ [\w-]{8,} \. [\w-]* (?: \. [\w-]{8,} )+                      # JSON web tokens
      | (?: hooks\.slack\.com/[a-z]+ | /api/webhooks ) / [\w/-]{24,}"
}

pattern! {
    /// Keys whose prefixes are too long to occur by chance, even in the middle of a word.
    UNMISTAKABLE = r"(?: sk- (?: proj | ant | svcacct | admin | or-v1 ) - | [rs]k_live_ | github_pat_ ) [\w-]{20,}"
}

/// For [`compile`](super::compile).
pub static PATTERNS: [&super::Pattern; 2] = [&KEYS, &UNMISTAKABLE];

/// Finds keys in the long runs of token characters.
pub fn find(text: &[u8], runs: &[Range<usize>], proof: Proof, found: &mut Vec<Range<usize>>) {
    for run in runs {
        let place = |key: regex::bytes::Match<'_>| run.start + key.start()..run.start + key.end();
        let keys = KEYS.find_iter(&text[run.clone()]).map(place);
        let keys = keys.filter(|key| !is_chance(text, key) && (proof != Proof::Format || stands_alone(text, key)));
        let keys = keys.chain(UNMISTAKABLE.find_iter(&text[run.clone()]).map(place));
        let keys = keys.filter(|key| has_generated_tail(&text[key.clone()]));
        found.extend(keys.map(|key| key.start..padded(text, key.end)));
    }
}

pub fn has_unmistakable(text: &[u8]) -> bool {
    UNMISTAKABLE.is_match(text)
}

/// Ciphertext has a short prefix by chance, but rarely at its start, and then it goes on for longer than a key.
fn stands_alone(text: &[u8], key: &Range<usize>) -> bool {
    let is_inside = text[..key.start].last().is_some_and(|byte| EITHER_BASE64.has(*byte));
    !is_inside && (key.len() <= LONGEST || text[key.clone()].contains(&b'.'))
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
