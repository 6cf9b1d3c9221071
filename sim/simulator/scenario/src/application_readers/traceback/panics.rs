//! Recognises the report of a panic or a failed assertion.
//!
//! The exit code is that of any other error, and a thread or a worker may die alone. So only the output tells.

/// A runtime's report.
#[derive(Debug, PartialEq, Eq)]
pub struct Panic {
    /// Whether the runtime calls it a failed assertion.
    pub is_assertion: bool,
    /// What it says, without the stack trace.
    pub message: String,
}

/// The report that ends with the last of these lines.
pub fn panic_in(lines: &[String]) -> Option<Panic> {
    let (line, before) = lines.split_last()?;
    let previous = before.last().map_or_default(String::as_str);
    let is_rust = |line: &str| line.starts_with("thread '") && line.contains(" panicked at ");
    let (is_assertion, message) = if is_rust(previous) && previous.ends_with(':') {
        (false, format!("{} {line}", previous.split_once(" panicked at ")?.1))
    } else if is_rust(line) && !line.ends_with(':') {
        (false, line.split_once(" panicked at ")?.1.to_owned())
    } else if line.starts_with("goroutine ") && line.ends_with("]:") {
        let is_go = |it: &&String| {
            it.starts_with("panic: ") || it.starts_with("fatal error: ") || it.contains(": panic serving ")
        };
        (false, before.iter().rfind(is_go)?.clone())
    } else {
        (true, assertion(line, before)?)
    };
    Some(Panic { is_assertion, message })
}

/// The message of a failed assertion in Python, Node.js, Java or Ruby.
fn assertion(line: &str, before: &[String]) -> Option<String> {
    let is_class = |name: &str| name.contains("Assertion") && !name.contains(' ');
    // Python draws a margin beside the exceptions of a group.
    let line = line.trim_start().strip_prefix("| ").unwrap_or(line);
    let is_python = line == "AssertionError" || line.starts_with("AssertionError: ");
    if is_python && before.last().is_some_and(|frame| frame.starts_with("  ")) {
        // A bare `assert` has only its source.
        let source = before.iter().rfind(|it| it.contains(char::is_alphabetic)).filter(|_| !line.contains(' '));
        return Some(source.map_or_else(|| line.to_owned(), |source| format!("{line}: {}", source.trim())));
    } else if let Some(at) = line.find("AssertionError [ERR_ASSERTION]") {
        return Some(line[at..].to_owned());
    }
    let is_thrown = ["Exception in thread ", "Caused by: ", "java.lang."].iter().any(|it| line.starts_with(it));
    let java = line.find("java.lang.AssertionError").filter(|_| is_thrown).map(|at| &line[at..]);
    let class = line.strip_suffix(')').and_then(|it| it.rsplit_once(" (")).map(|(_, class)| class);
    let ruby = line.split_once(":in ").filter(|_| class.is_some_and(is_class)).map(|(_, message)| message);
    java.or(ruby).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn first_panic(output: &str) -> Option<String> {
        let lines = Vec::from_iter(output.lines().map(str::to_owned));
        let mut reports = (1..=lines.len()).filter_map(|count| panic_in(&lines[..count]));
        reports.next().map(|report| report.message)
    }

    #[test]
    fn the_report_of_each_runtime_is_recognised() {
        for output in [
            "Traceback (most recent call last):\n  File \"a.py\", line 1\nAssertionError: stock",
            "    assert stock >= 0\n           ^^^^^^^^^^\nAssertionError",
            "    |   File \"a.py\", line 1\n    | AssertionError: stock",
            "job failed AssertionError [ERR_ASSERTION]: stock",
            "thread 'a' (7) panicked at a.rs:1:2:\nstock",
            "thread 'main' panicked at 'stock', a.rs:1:2",
            "panic: stock\n[signal SIGSEGV]\n\ngoroutine 1 [running]:",
            "2026/01/01 http: panic serving 10.0.0.1:7: stock\ngoroutine 9 [running]:",
            "Exception in thread \"main\" java.lang.AssertionError: stock",
            "a.rb:1:in `sell': stock (Minitest::Assertion)",
        ] {
            assert!(first_panic(output).is_some_and(|message| message.contains("stock")), "{output}");
        }
    }

    #[test]
    fn ordinary_errors_are_no_panics() {
        for output in [
            "  File \"a.py\", line 1\nOSError: [Errno 28] No space left on device",
            "got the order\nAssertionError: is its name",
            "PANIC:  could not write to file \"pg_wal/xlogtemp.7\"",
            "panic: is the name of a queue\nready",
            "goroutine 1 [running]:",
        ] {
            assert_eq!(first_panic(output), None, "{output}");
        }
    }
}
