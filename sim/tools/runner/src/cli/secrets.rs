//! Keeps the secrets of URLs on the command line out of messages and printed commands.

use crate::real::{RealWorld, without_credentials};
use scenario::token::{Token, quoted_for_shell};

/// The arguments that contain a secret, longest first.
pub struct Secrets(Vec<Secret>);

struct Secret {
    given: String,
    shown: String,
}

impl Secrets {
    /// Looks at every argument: a URL in the wrong place ends up in an error message.
    pub fn find(arguments: &[String], real: Option<&dyn RealWorld>) -> Secrets {
        let mut secrets = Vec::new();
        for argument in arguments {
            let given = argument.split_once('=').filter(|_| argument.starts_with("--")).map_or(&**argument, |it| it.1);
            let has_login = given.rsplit_once('@').is_some_and(|(before, _)| before.contains(':'));
            let is_url = has_login || given.contains('?') || given.contains("://");
            if !is_url || Token::is_one(given) {
                continue;
            }
            let shown = real.map_or_else(|| without_credentials(given), |real| real.redacted(given));
            // Messages also quote the URL of ROLE=URL alone.
            let role = given.split_once('=').map(|(role, _)| format!("{role}=")).filter(|role| !role.contains(':'));
            let url = |text: &str| role.as_ref().and_then(|role| text.strip_prefix(role)).map(str::to_owned);
            secrets.extend(url(given).zip(url(&shown)).map(|(given, shown)| Secret { given, shown }));
            secrets.push(Secret { given: given.to_owned(), shown });
        }
        secrets.retain(|secret| secret.given != secret.shown);
        secrets.sort_by_key(|secret| std::cmp::Reverse(secret.given.len()));
        Secrets(secrets)
    }

    /// The text without the secrets.
    pub fn hide(&self, text: &str) -> String {
        self.0.iter().fold(text.to_owned(), |text, secret| text.replace(&secret.given, &secret.shown))
    }

    /// Arguments for a shell, without the secrets.
    pub fn command(&self, arguments: &[String]) -> String {
        let words: Vec<String> = arguments.iter().map(|argument| quoted_for_shell(&self.hide(argument))).collect();
        words.join(" ")
    }
}
