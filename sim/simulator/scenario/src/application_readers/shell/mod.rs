//! Reads the shell commands of a scenario.

mod meaning;
mod syntax;

pub use syntax::{Chain, Form, List, Pipeline, Stage, parse};

/// The words of a shell command, if a shell would do nothing but split it and run them.
pub fn plain_words(command: &str) -> Option<Vec<String>> {
    let list = parse(command)?;
    let [Chain { pipelines, is_background: false, .. }] = &list[..] else { return None };
    let [Pipeline { is_negated: false, stages, .. }] = &pipelines[..] else { return None };
    let [stage @ Stage { form: Form::Simple(_), needs_shell: false, .. }] = &stages[..] else { return None };
    shlex::split(&command[stage.span.clone()])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_words_and_quotes_need_no_shell() {
        assert_eq!(plain_words(r#"/app 'a | $b' "c;'*" d\&"#).unwrap(), ["/app", "a | $b", "c;'*", "d&"]);
        for command in ["a | b", "a \"$b\"", "A=1 b", "a\nb", "a 'b", "a *.sql", "", "a >b", "a `b`", "a &", "(a)"] {
            assert_eq!(plain_words(command), None, "{command}");
        }
    }
}
