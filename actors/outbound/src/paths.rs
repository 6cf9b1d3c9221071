//! The paths of a policy's `drop`: dotted, or as in jq, JSONPath or JSON Pointer.

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// A field, or the item of a list with this number.
    Name(String),
    /// Every field or item.
    Any,
    /// Any number of levels.
    Descend,
}

/// Whether a path has one of the known spellings.
pub(super) fn is_valid(path: &str) -> bool {
    parse(path).is_some()
}

/// Whether the paths remove the field that these names lead to, or an object around it.
pub(super) fn removes(paths: &[String], names: &[&str]) -> bool {
    let readings = readings(paths);
    let mut remaining = Remaining::default();
    remaining.begin(&readings);
    names.iter().any(|name| {
        remaining = remaining.field(name);
        remaining.is_match()
    })
}

/// The remaining steps at a field of a form, whose name may be a path as in `metadata[team]`.
pub(super) fn in_form<'p>(paths: &'p [Vec<Step>], name: &str) -> Remaining<'p> {
    let mut remaining = Remaining::default();
    remaining.begin(paths);
    for (level, step) in name.split('[').map(|step| step.trim_end_matches(']')).enumerate() {
        remaining = match step.parse() {
            _ if remaining.is_match() || name.is_empty() => break,
            Ok(index) if level > 0 => remaining.item(index),
            _ if step.is_empty() => remaining.item(0),
            _ => remaining.field(step),
        };
    }
    remaining
}

/// Every reading of the paths. Names may contain `/` or `$`, so the plain dotted reading always applies too.
pub(super) fn readings(paths: &[String]) -> Vec<Vec<Step>> {
    let mut readings = Vec::new();
    for path in paths {
        readings.push(names(path));
        readings.extend(parse(path));
    }
    readings.dedup();
    readings
}

fn names(dotted: &str) -> Vec<Step> {
    dotted.split('.').map(|name| Step::Name(name.to_owned())).collect()
}

fn parse(path: &str) -> Option<Vec<Step>> {
    let rooted = path.strip_prefix(['$', '#']).filter(|rest| rest.is_empty() || rest.starts_with(['.', '[', '/']));
    let mut rest = rooted.unwrap_or(path);
    let mut steps = Vec::new();
    while !rest.is_empty() {
        if rest.starts_with("..") {
            steps.push(Step::Descend);
            rest = &rest[1..];
        }
        rest = rest.trim_prefix(['.', '/']);
        rest = match rest.strip_prefix('[') {
            Some(inside) => match inside.strip_prefix(']') {
                Some(after) => {
                    steps.push(Step::Any);
                    after
                }
                None if inside.starts_with(['"', '\'', '*']) => segment(inside, &mut steps)?.strip_prefix(']')?,
                None => {
                    let (number, after) = inside.split_once(']')?;
                    steps.push(Step::Name(number.parse::<usize>().ok()?.to_string()));
                    after
                }
            },
            None => segment(rest, &mut steps)?,
        };
        // In jq, this marks a step that may be missing.
        rest = rest.trim_prefix('?');
        if !rest.is_empty() && !rest.starts_with(['.', '/', '[']) {
            return None;
        }
    }
    steps.last().is_some_and(|last| *last != Step::Descend).then_some(steps)
}

/// Reads a name or a wildcard, and returns what follows it.
fn segment<'t>(text: &'t str, steps: &mut Vec<Step>) -> Option<&'t str> {
    if let Some(quoted) = text.strip_prefix(['"', '\'']) {
        let (name, rest) = quoted.split_once(&text[..1])?;
        steps.extend(names(name));
        return Some(rest);
    }
    let (name, rest) = text.split_at(text.find(['.', '/', '[', ']', '?']).unwrap_or(text.len()));
    match name {
        "*" | "#" => steps.push(Step::Any),
        "**" => steps.push(Step::Descend),
        _ if name.is_empty() || name.trim() != name || name.contains(|it| "*,|(){}>\\".contains(it)) => return None,
        _ => steps.push(Step::Name(name.replace("~1", "/").replace("~0", "~"))),
    }
    Some(rest)
}

/// The remaining steps of the paths that lead to a value.
#[derive(Debug, Default)]
pub(super) struct Remaining<'p>(Vec<&'p [Step]>);

impl<'p> Remaining<'p> {
    /// Lets these paths begin at this value.
    pub fn begin(&mut self, paths: &'p [Vec<Step>]) {
        for path in paths {
            self.add(path);
        }
    }

    fn add(&mut self, path: &'p [Step]) {
        if !self.0.contains(&path) {
            self.0.push(path);
        }
        if let [Step::Descend, rest @ ..] = path {
            self.add(rest);
        }
    }

    /// Whether a path ends at this value.
    pub fn is_match(&self) -> bool {
        self.0.iter().any(|path| path.is_empty())
    }

    /// The remaining steps at a field. A name with dots takes a step for each of its parts.
    pub fn field(&self, name: &str) -> Remaining<'p> {
        let step = |path: &'p [Step], part: &str| match path {
            [Step::Name(wanted), rest @ ..] if wanted == part => Some(rest),
            _ => None,
        };
        let mut inner = Remaining::default();
        for &path in &self.0 {
            let rest = match path {
                [Step::Descend, ..] => Some(path),
                [Step::Any, rest @ ..] => Some(rest),
                _ => name.split('.').try_fold(path, step),
            };
            if let Some(rest) = rest {
                inner.add(rest);
            }
        }
        inner
    }

    /// The remaining steps at an item of a list. A path need not mention the list.
    pub fn item(&self, index: usize) -> Remaining<'p> {
        let mut inner = Remaining::default();
        for &path in &self.0 {
            match path {
                [Step::Any, rest @ ..] => inner.add(rest),
                [Step::Name(number), rest @ ..] if number.parse() == Ok(index) => inner.add(rest),
                _ => inner.add(path),
            }
        }
        inner
    }
}
