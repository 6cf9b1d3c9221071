//! Secrets without a name, which are recognised by their place in a URL, a command or a record.

use super::assigned::Value;
use super::scan::{NAME, REACH, WORD};
use super::shape;
use std::ops::Range;

pattern! {
    /// The one group that matches is the secret.
    RECORDS = r#"(?m)
        : (?: [56]43\d | \* ) : [a-zA-Z_*][\w-]* : [a-zA-Z_*][\w.-]* : ( [^\s:]+ )                  # .pgpass
      | : ( AA [\w-]{33} )                                                       # Telegram bots
      | : ( \$ (?: [156y] | 2[aby] | apr1 | argon2\w+ ) \$ [\w$./+=,]{20,} )     # shadow, htpasswd
      | (?: :thin: | sqlplus\  ) \w+ / ( \S+ ) @                                 # Oracle
      | " (?: [dpqk] | d[pq] | qi ) " :\ ? " ( [\w-]{40,} ) "                    # JSON web keys
      | (?: priv | privateExponent | prime[12] | exponent[12] | coefficient ) : \s+
        ( (?: [0-9a-f]{2} : \s* ){15,} [0-9a-f]{2} )  # openssl -text"#
}
pattern!(OPTION = r"\ - (?: [pPawuUNk] \ ? | - (?: proxy- )? user [\ =] | -auth [\ =] | (?: b | -body ) \  ) | \ /p\ ");
pattern! {
    /// A command, up to the short option with which it takes a password.
    COMMAND = r"\b (?: (?: mysql | mariadb ) [^|;\n]* \ -p
        | (?: (?: sshpass | login | mongo\w* | 7z | cqlsh | cypher-shell | unrar ) \b [^|;\n]* -p
            | (?: sqlcmd | bcp | mosquitto_\w+ | ipmitool | zip | unzip ) \b [^|;\n]* -P
            | (?: redis | valkey ) -cli [^|;\n]* -a | (?: ldap\w+ | security ) \b [^|;\n]* -w
            | ssh-keygen [^|;\n]* -[NP] | openssl [^|;\n]* -k | secret\ set [^|;\n]* -b (?: ody )? ) \ ? ) $"
}
pattern! {
    /// The text after the user information of a URL.
    HOST = r"^ @ (?: [\w.${}-]+ | \[ [\w:]+ \] | / )"
}
pattern! {
    /// A port and a path, so any `@` comes after the host.
    PORT = r"^ (?: \d{1,5} | \$? \{ \w* \} | \$ [A-Z_]+ ) [/,] | ^ [0-9a-f:]* \]"
}

/// For [`compile`](super::compile).
pub static PATTERNS: [&super::Pattern; 5] = [&RECORDS, &OPTION, &COMMAND, &HOST, &PORT];

pub fn find(text: &[u8], found: &mut Vec<Range<usize>>) {
    in_urls(text, found);
    in_commands(text, found);
    let values = RECORDS.captures_iter(text).filter_map(|groups| groups.iter().skip(1).flatten().next());
    found.extend(values.filter(|it| it.len() > 40 || shape::is_literal_secret(it.as_bytes())).map(|it| it.range()));
}

/// Finds `scheme://user:password@host`, `scheme://token@host` and `user:password@tcp(host)`.
pub fn in_urls(text: &[u8], found: &mut Vec<Range<usize>>) {
    let mut done = 0;
    while let Some(at) = memchr::memchr(b'@', &text[done..]).map(|at| done + at) {
        let word = WORD.start(text, at, at - done)..WORD.end(text, at);
        done = word.end;
        let schemes = memchr::memmem::find_iter(&text[word.clone()], b"://").map(|at| word.start + at + 3);
        let mut start = word.start;
        for end in schemes.chain([word.end]) {
            found.extend(user_secret(&text[start..end], start > word.start).map(|it| start + it.start..start + it.end));
            start = end;
        }
    }
}

fn user_secret(url: &[u8], has_scheme: bool) -> Option<Range<usize>> {
    // People leave `@` and `/` in passwords unescaped, so take the last `@` before the path.
    let first = memchr::memchr(b'@', url)?;
    let limit = memchr::memchr(b'/', &url[first..]).map_or(url.len(), |slash| first + slash);
    let last = memchr::memrchr(b'@', url)?;
    let end = if shape::is_random(&url[..last]) { last } else { memchr::memrchr(b'@', &url[..limit])? };
    let colon = memchr::memchr(b':', &url[..end]).unwrap_or(end);
    let user = &url[..colon];
    let password = url.get(colon + 1..end).unwrap_or_default();
    if user.contains(&b'/') || PORT.is_match(password) || !HOST.is_match(&url[end..]) {
        return None;
    }
    if has_scheme && shape::is_key(user) {
        return Some(0..end);
    }
    let is_secret = if has_scheme || url[end..].starts_with(b"@tcp(") {
        shape::is_literal_secret(password)
            || (password.len() >= 4 && shape::has_digit(password) && !shape::is_reference(password))
    } else {
        NAME.covers(user) && user != b"mailto" && password.len() >= 12 && shape::is_generated_password(password)
    };
    is_secret.then_some(colon + 1..end)
}

/// Finds `-u user:password` and `-p password`.
fn in_commands(text: &[u8], found: &mut Vec<Range<usize>>) {
    let mut at = 0;
    while let Some(option) = OPTION.find_at(text, at) {
        let value = Value::read(text, option.end());
        let word = &text[value.range.clone()];
        at = option.end() - 1;
        // Ports and user ids, as in `-p 8080:80` and `-u 1000:1000`.
        if word.len() < 6 || !word.iter().any(u8::is_ascii_alphabetic) {
            continue;
        }
        let secret = if COMMAND.is_match(&text[option.start().saturating_sub(REACH)..option.end()]) {
            shape::is_literal_secret(word).then_some(0)
        } else if option.as_bytes().iter().any(|byte| b"uUa".contains(byte)) {
            after_user(word, text.get(value.range.end) == Some(&b':'))
        } else {
            (option.as_bytes().ends_with(b" ")
                && word.len() >= 12
                && WORD.covers(word)
                && shape::is_generated_password(word))
            .then_some(0)
        };
        if let Some(offset) = secret {
            at = value.whole(text).end;
            found.push(value.range.start + offset..at);
        }
    }
}

/// Where the secret starts in `user:password`, `user%password` or `token:`.
fn after_user(word: &[u8], has_colon: bool) -> Option<usize> {
    let Some(split) = memchr::memchr3(b':', b'%', b',', word) else {
        return (has_colon && shape::is_key(word)).then_some(0);
    };
    let user = &word[..split];
    let password = &word[split + 1..];
    if shape::is_key(user) {
        return Some(0);
    }
    // Not `docker run -u app:app`, `date -u +%FT%T` or `git push -u https://…`.
    let is_other = user == password
        || user.starts_with(b"+")
        || password.starts_with(b"//")
        || password.contains(&b' ')
        || user.contains(&b'(')
        || (word[split] == b',' && !shape::has_digit(password) && !shape::is_random(password));
    let is_word = password.iter().all(u8::is_ascii_lowercase) && password.len() < 10;
    (!is_other && !is_word && shape::is_literal_secret(password)).then_some(split + 1)
}
