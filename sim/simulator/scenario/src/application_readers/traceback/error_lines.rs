//! Picks the lines of a program's output that say why it exited.
//!
//! The lines also decide which exits count as the same. So they should leave out what the program logged before the error.

/// An error is looked for in this many of the last lines.
const SEARCHED: usize = 24;
/// This many lines are taken if none of them mentions an error.
const FALLBACK: usize = 3;
const LINE_CHARS: usize = 200;
const ERROR_WORDS: [&str; 6] = ["assert", "error", "exception", "fail", "fatal", "panic"];
/// Time stamps have these, and a wrong clock changes them.
const DATE_WORDS: &str = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec Mon Tue Wed Thu Fri Sat Sun";

/// The last error in `output`, the line after it, and the last line of all.
pub fn error_lines(output: &str) -> Vec<String> {
    // Most languages indent the frames of a stack trace.
    let lines = Vec::from_iter(output.trim().lines().filter(|line| line.starts_with(|c: char| !c.is_whitespace())));
    let lines = &lines[lines.len().saturating_sub(SEARCHED)..];
    let wanted = match lines.iter().rposition(|line| is_error(line)) {
        // A general line such as "startup failed" often follows the cause.
        Some(at) if at > 0 && is_error(lines[at - 1]) => at - 1..at + 2,
        Some(at) => at..at + 2,
        None => lines.len().saturating_sub(FALLBACK)..lines.len(),
    };
    let picked = (0..lines.len()).filter(|at| wanted.contains(at) || at + 1 == lines.len());
    picked.map(|at| lines[at].replace(char::is_control, " ").chars().take(LINE_CHARS).collect()).collect()
}

/// Names the cause among the [`error_lines`] for a signature. If none mentions an error, it is the program's last word.
pub fn cause_shape(lines: &[String]) -> Option<String> {
    without_values(lines.iter().find(|line| is_error(line)).or(lines.last())?)
}

fn is_error(line: &str) -> bool {
    ERROR_WORDS.iter().any(|word| line.to_ascii_lowercase().contains(word))
}

/// Names the last error in `output` for a signature, without the words and lists that may differ from seed to seed.
pub fn error_shape(output: &str) -> Option<String> {
    without_values(&last_error(output, without_lists)?)
}

/// The same error as the program wrote it.
pub fn fatal_error(output: &str) -> Option<String> {
    last_error(output, str::to_owned)
}

/// `single` is applied to an error that has only one line.
fn last_error(output: &str, single: fn(&str) -> String) -> Option<String> {
    let lines = Vec::from_iter(output.lines().filter(|line| line.contains(char::is_alphabetic)));
    let is_frame = |line: &str| line.starts_with(char::is_whitespace);
    let last = lines.iter().rposition(|line| !is_frame(line))?;
    // An error further up counts only if a stack trace or its own message follows. Otherwise the program has survived it.
    let is_fatal = |at: &usize| {
        !is_frame(lines[*at])
            && is_error(lines[*at])
            && lines
                .get(at + 1)
                .is_none_or(|next| is_frame(next) || next.starts_with("goroutine") || lines[*at].ends_with(':'))
    };
    let at = (0..=last).rev().take(SEARCHED).find(is_fatal).unwrap_or(last);
    Some(match lines[at] {
        // Rust's message is on the next line, and a bare `assert` of Python has only its source.
        line if line.ends_with(':') => [line, lines.get(at + 1).copied().unwrap_or_default()].join(" "),
        line if !line.contains(' ') && at > 0 && is_frame(lines[at - 1]) => [line, lines[at - 1]].join(" "),
        line => single(line),
    })
}

/// Leaves out the words that may be times, addresses or ids.
pub fn without_values(line: &str) -> Option<String> {
    let is_value = |word: &str| {
        word.contains(|c: char| c.is_ascii_digit() || c.is_control()) || DATE_WORDS.split(' ').any(|it| it == word)
    };
    let words = line.split_whitespace().filter(|word| !is_value(word));
    Some(Vec::from_iter(words).join(" ").chars().take(LINE_CHARS).collect()).filter(|shape: &String| !shape.is_empty())
}

fn without_lists(line: &str) -> String {
    let mut depth = 0_usize;
    let is_outside = |letter: &char| {
        depth += usize::from(matches!(letter, '[' | '{'));
        let is_outside = depth == 0;
        depth = depth.saturating_sub(usize::from(matches!(letter, ']' | '}')));
        is_outside
    };
    line.chars().filter(is_outside).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_has_the_last_error_without_its_values() {
        for (output, expected) in [
            ("Traceback:\n  File x\nAssertionError: 1003 is in ['a', 'b']\n", "AssertionError: is in"),
            ("Traceback:\n  assert stock >= sold\n  ^^^\nAssertionError\n", "AssertionError assert stock >= sold"),
            ("thread 'main' panicked at x.rs:3:\ngone\nnote: more\n", "thread 'main' panicked at gone"),
            ("Error: gone\n    at f (x.js:1)\n\nNode.js v20\n", "Error: gone"),
            ("error: retrying\nthe stock is negative\n", "the stock is negative"),
        ] {
            assert_eq!(error_shape(output).unwrap(), expected);
        }
        assert_eq!(error_shape("17\n"), None);
    }

    #[test]
    fn the_cause_of_an_exit_is_no_harmless_line_and_has_no_date() {
        for (output, expected) in [
            ("1:M 31 Dec 2025 * Running\n1:M 31 Dec 2025 * Ready\n1:M 01 Jan 2026 # Bad file\n", "# Bad file"),
            ("ready\nFATAL: block 7 is gone\nstartup failed\nbye\n", "FATAL: block is gone"),
        ] {
            assert_eq!(cause_shape(&error_lines(output)).unwrap(), expected);
        }
        assert_eq!(cause_shape(&error_lines("")), None);
    }

    #[test]
    fn the_message_is_kept_and_earlier_lines_and_stack_frames_are_not() {
        for (output, expected) in [
            ("", ""),
            ("a\nb\nc\nd\n", "b|c|d"),
            ("ready\nTraceback:\n  File x\nKeyError: 7\n", "KeyError: 7"),
            (
                "ready\nthread 'main' panicked at x.rs:\ngone\nnote: more\n",
                "thread 'main' panicked at x.rs:|gone|note: more",
            ),
            (
                "panic: gone\n\ngoroutine 1:\nf()\n\tx.go\ng()\n\tx.go\nmain()\n\tx.go\n",
                "panic: gone|goroutine 1:|main()",
            ),
            ("ready\nFATAL: gone\nstartup failed\n", "FATAL: gone|startup failed"),
        ] {
            assert_eq!(error_lines(output).join("|"), expected);
        }
    }
}
