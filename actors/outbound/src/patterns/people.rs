//! E-mail addresses in any script, and telephone numbers in the international form.

use super::scan::head;
use std::ops::Range;

/// The most characters on either side of the `@`.
const LONGEST: usize = 255;
/// Endings of file names such as `icon@2x.png`.
const EXTENSIONS: [&str; 12] =
    ["png", "jpg", "jpeg", "gif", "svg", "webp", "js", "css", "json", "html", "tgz", "service"];

pattern! {
    /// Dates with a signed year, and decimal fractions.
    DATE = r"^ \d{4,} (?: - [01]\d - [0-3]\d (?: \D | $ ) | \. \d )"
}

/// For [`compile`](super::compile).
pub static PATTERNS: [&super::Pattern; 1] = [&DATE];

/// Finds addresses, in order and without overlap.
pub fn find(text: &[u8]) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    let mut offset = 0;
    if memchr::memchr2(b'@', b'+', text).is_none() {
        return found;
    }
    for chunk in text.utf8_chunks() {
        let text = chunk.valid();
        let mut done = 0;
        for at in memchr::memchr2_iter(b'@', b'+', text.as_bytes()) {
            let Some(sign) = at.checked_sub(done) else { continue };
            let read = if text.as_bytes()[at] == b'@' { mailbox } else { telephone };
            if let Some(address) = read(&text[done..], sign) {
                found.push(offset + done + address.start..offset + done + address.end);
                done += address.end;
            }
        }
        offset += text.len() + chunk.invalid().len();
    }
    found
}

/// Letters, digits, joiners and combining marks. The standard library counts only some marks as alphabetic.
fn is_letter(it: char) -> bool {
    let is_punctuation = matches!(it, '\u{964}' | '\u{965}' | '\u{104a}' | '\u{104b}');
    let is_fact = matches!(it, '\u{300}'..='\u{36f}' | '\u{900}'..='\u{109f}')
        || matches!(it, '\u{17b4}'..='\u{17d3}' | '\u{1dc0}'..='\u{1dff}');
    it.is_alphanumeric()
        || (is_fact && !is_punctuation)
        || matches!(it, '\u{200c}' | '\u{200d}' | '\u{3099}' | '\u{309a}')
}

/// Scripts that put no space between an address and the next word: Thai to Burmese, Khmer, Chinese, Japanese, Korean.
fn is_unspaced(it: char) -> bool {
    matches!(it, '\u{e00}'..='\u{109f}' | '\u{1780}'..='\u{17ff}' | '\u{3000}'..='\u{d7ff}' | '\u{20000}'..)
}

fn mailbox(text: &str, at: usize) -> Option<Range<usize>> {
    let domain = domain(&text[at + 1..])?;
    let start = local_start(&text[..at])?;
    (&text[start..at] != "git").then_some(start..at + 1 + domain.len())
}

fn local_start(before: &str) -> Option<usize> {
    let mut start = None;
    for (at, it) in before.char_indices().rev().take(LONGEST) {
        let local = &before[at + it.len_utf8()..];
        let is_sentence = is_unspaced(it)
            && local.is_ascii()
            && (local.len() > 4 || local.starts_with(char::is_alphabetic))
            && local.starts_with(is_letter);
        // As in O'Brien and d'Arc, but not the string literal b'…'.
        let is_apostrophe = matches!(it, '\'' | '\u{2019}') && before[..at].ends_with(['o', 'O', 'd', 'D', 'l']);
        if is_letter(it) && !is_sentence {
            start = Some(at);
        } else if !is_apostrophe && !"._+-".contains(it) {
            break;
        }
    }
    start
}

fn domain(after: &str) -> Option<&str> {
    let mut end = 0;
    for (at, it) in after.char_indices().take(LONGEST).take_while(|(_, it)| is_letter(*it) || ".-".contains(*it)) {
        let read = &after[..at];
        let is_sentence = is_unspaced(it) && read.ends_with(|it: char| it.is_ascii_alphabetic()) && read.contains('.');
        if is_sentence || (it == '.' && (read.is_empty() || read.ends_with('.'))) {
            break;
        }
        end = at + it.len_utf8();
    }
    // The domain ends with the last label that can be a top-level one.
    let domain = after[..end].rmatch_indices('.').find_map(|(dot, _)| {
        let rest = &after[dot + 1..end];
        let label = rest.split(if rest.starts_with("xn--") { &['.'][..] } else { &['.', '-'] }).next()?;
        let is_top = label.starts_with("xn--")
            || (label.chars().count() >= 2 && !(label.is_ascii() && label.contains(char::is_numeric)));
        is_top.then(|| &after[..dot + 1 + label.len()])
    })?;
    (!EXTENSIONS.contains(&domain.rsplit('.').next()?)).then_some(domain)
}

fn telephone(text: &str, plus: usize) -> Option<Range<usize>> {
    // Base64 and sums have plus signs and digits too.
    let is_attached = |it: char| it.is_ascii_alphanumeric() || "_+/@".contains(it);
    let number = &text[plus + 1..];
    if text[..plus].ends_with(is_attached) || !number.starts_with(|it: char| it.is_numeric() && it != '0') {
        return None;
    }
    if DATE.is_match(head(number.as_bytes(), 20)) {
        return None;
    }
    let mut digits = 0;
    let mut previous = '+';
    let mut end = None;
    for (at, it) in number.char_indices().take(40) {
        let is_separator = " -\u{a0}\u{202f}\u{2011}".contains(it) && (previous.is_numeric() || previous == ')');
        if it.is_numeric() {
            digits += 1;
            let rest = &number[at + it.len_utf8()..];
            if (10..=15).contains(&digits) && !rest.starts_with(|it: char| is_attached(it) || it.is_numeric()) {
                end = Some(text.len() - rest.len());
            }
        } else if !(is_separator || ("()".contains(it) && digits < 8)) {
            break;
        }
        previous = it;
    }
    end.map(|end| plus..end)
}
