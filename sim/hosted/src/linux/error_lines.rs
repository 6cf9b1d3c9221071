//! Picks the lines of a program's output that say why it exited.
//!
//! The lines also decide which exits count as the same. So they should leave out what the program logged before the error.

/// An error is looked for in this many of the last lines.
const SEARCHED: usize = 24;
/// This many lines are taken if none of them mentions an error.
const FALLBACK: usize = 3;
const LINE_CHARS: usize = 200;
const ERROR_WORDS: [&str; 6] = ["assert", "error", "exception", "fail", "fatal", "panic"];

/// The last error in `output`, the line after it, and the last line of all.
pub(super) fn error_lines(output: &str) -> Vec<String> {
    // Most languages indent the frames of a stack trace.
    let lines = Vec::from_iter(output.trim().lines().filter(|line| line.starts_with(|c: char| !c.is_whitespace())));
    let lines = &lines[lines.len().saturating_sub(SEARCHED)..];
    let is_error = |line: &&str| ERROR_WORDS.iter().any(|word| line.to_ascii_lowercase().contains(word));
    let wanted = match lines.iter().rposition(is_error) {
        // A general line such as "startup failed" often follows the cause.
        Some(at) if at > 0 && is_error(&lines[at - 1]) => at - 1..at + 2,
        Some(at) => at..at + 2,
        None => lines.len().saturating_sub(FALLBACK)..lines.len(),
    };
    let picked = (0..lines.len()).filter(|at| wanted.contains(at) || at + 1 == lines.len());
    picked.map(|at| lines[at].replace(char::is_control, " ").chars().take(LINE_CHARS).collect()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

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
