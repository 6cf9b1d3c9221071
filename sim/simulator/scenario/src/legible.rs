//! Makes texts readable: shortens digests.

/// Numbers with at least this many digits are taken for digests or ids, and shortened.
const DIGITS_MIN: usize = 16;

/// Shortens each digest to eight hex digits. Combines its halves, because consecutive ids differ only in the lower one.
pub fn short(text: &str) -> String {
    let is_part = |c: char| c.is_alphanumeric() || matches!(c, '_' | '.' | '-');
    let mut out = String::with_capacity(text.len());
    for word in text.split_inclusive(|c: char| !is_part(c)) {
        let digits = word.trim_end_matches(|c: char| !c.is_ascii_digit());
        let digest =
            Some(digits).filter(|digits| digits.len() >= DIGITS_MIN).and_then(|digits| digits.parse::<u64>().ok());
        match digest {
            Some(digest) => {
                out.push_str(&format!("{:08x}", (digest >> 32) ^ (digest & 0xffff_ffff)));
                out.push_str(&word[digits.len()..]);
            }
            None => out.push_str(word),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::short;

    #[test]
    fn only_digests_are_shortened() {
        let text =
            "index 6 is 17219032894828183560, or [1000000000000000000]; 0-1-2-2cd3-6222a51144e81a26 at 2.502877s.";
        let told = "index 6 is eef64b38, or [aa84b6b3]; 0-1-2-2cd3-6222a51144e81a26 at 2.502877s.";
        assert_eq!(short(text), told);
    }
}
