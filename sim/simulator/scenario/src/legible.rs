//! Makes texts readable: replaces process numbers with names, and shortens digests.

use contract::plan::Plan;

/// Numbers with at least this many digits are taken for digests or ids, and shortened.
const DIGITS_MIN: usize = 16;

/// Replaces `process 2` with that process's name, because oracles know only numbers. Shortens digests, too.
pub fn named(text: &str, plan: &Plan) -> String {
    const NUMBERED: &str = "process ";
    let mut parts = text.split(NUMBERED);
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let end = part.find(|c: char| !c.is_ascii_digit()).unwrap_or(part.len());
        let process = part[..end].parse().ok().and_then(|number: usize| plan.processes.get(number));
        match process {
            Some(process) => out.extend([&process.name, &part[end..]]),
            None => out.extend([NUMBERED, part]),
        }
    }
    short(&out)
}

/// Replaces the numbers in `client 1, 2` with the names of the nodes, where those run hosted programs.
pub(crate) fn with_named_clients(text: &str, plan: &Plan) -> String {
    let mut words = Vec::new();
    let mut is_client = false;
    for word in text.split(' ') {
        let digits = word.trim_end_matches(',');
        let process = digits.parse().ok().filter(|_| is_client).and_then(|number: usize| plan.processes.get(number));
        words.push(match process.filter(|process| process.blueprint.initial_files().is_some()) {
            Some(process) => word.replacen(digits, &plan.nodes[process.node.0 as usize].name, 1),
            None => word.to_owned(),
        });
        is_client = word == "client" || process.is_some() && word.ends_with(',');
    }
    words.join(" ")
}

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
