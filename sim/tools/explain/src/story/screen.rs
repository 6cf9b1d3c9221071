//! Lays steps out as lines of text.

use super::step::Step;
use super::subject::Subject;
use super::words::Weight;
use crate::model::Run;
use std::cmp::Reverse;

/// The columns of a screen.
pub(super) const WIDTH: usize = 120;
const INDENT: &str = "         ";
/// The most lines for a step of a program, which would fill any room with routine calls.
pub(super) const PROGRAM_LINES: usize = 4;
/// The room for the number of items that are left out.
const MORE: usize = " (+999)".len();
const ITEM_WIDTH: usize = WIDTH - INDENT.len() - 2 - MORE;
/// A step with more lines than this may take two for a message with the subject.
const WRAP_ABOVE: usize = 3;

/// How much of a step is shown.
#[derive(Clone, Copy)]
pub(super) enum Room {
    /// At most so many lines, none wider than the screen.
    Lines(usize),
    /// Each change and action on a line of its own.
    Unlimited,
}

/// The lines of a step. Users' text may hold anything, so control characters are escaped.
pub(super) fn lines(step: &Step, run: &Run, subject: &Subject, room: Room) -> Vec<String> {
    let event = &run.events[step.event];
    let head =
        format!("{:>7}  {:.3}s {}", event.number, event.at as f64 / 1e9, [&*step.who, &step.what].join(" ").trim());
    let head = printable(&head);
    let place = step.place.as_ref().map(|place| format!("{}:{}", short_path(&place.file), place.line));
    let Room::Lines(most) = room else {
        let mut lines = vec![place.map_or(head.clone(), |place| format!("{head}  {place}"))];
        lines.extend(step.changes.iter().map(|change| format!("{INDENT}~ {}", printable(&change.text))));
        for (action, place) in step.actions.iter().zip(&step.places) {
            let sign = if action.is_trouble { '!' } else { '>' };
            let place = place.as_ref().map(|place| format!("  {}:{}", short_path(&place.file), place.line));
            lines.push(format!("{INDENT}{sign} {}{}", printable(&action.text), place.unwrap_or_default()));
        }
        return lines;
    };
    // The evidence is often a whole recovery.
    let most = if step.is_program && step.is_evidence { 2 * most.min(PROGRAM_LINES) } else { most };
    let place = place.as_deref().map(tail_of);
    let width = place.map_or(WIDTH, |place| WIDTH.saturating_sub(place.chars().count() + 2).max(WIDTH / 2));
    let mut lines = wrapped(&head, width, if subject.is_in(&step.what) && most > WRAP_ABOVE { 2 } else { 1 }, subject);
    if let Some(place) = place {
        lines[0] = format!("{:<width$}  {place}", lines[0]);
    }
    for rest in &mut lines[1..] {
        rest.insert_str(0, &format!("{INDENT}  "));
    }
    let item = |text: &str, weight, has_subject| Item {
        text: printable(text),
        weight: if has_subject { Weight::Essential } else { weight },
        has_subject,
    };
    let items = |is_trouble: bool| {
        let actions = step.actions.iter().filter(|it| it.is_trouble == is_trouble && it.weight > Weight::Detail);
        actions.map(|action| item(&action.text, action.weight, subject.is_in(&action.text))).collect::<Vec<_>>()
    };
    let changes = step.changes.iter().map(|change| item(&change.text, Weight::Ordinary, change.has_subject)).collect();
    let mut groups = [('~', changes), ('>', items(false)), ('!', items(true))];
    // What a program did after an error is its reaction.
    if step.is_program && step.actions.first().is_some_and(|action| action.is_trouble) {
        groups.swap(1, 2);
    }
    let groups: Vec<_> = groups.into_iter().filter(|(_, items)| !items.is_empty()).collect();
    for (nth, (sign, items)) in groups.iter().enumerate() {
        let share = (most.saturating_sub(lines.len()) / (groups.len() - nth)).max(1);
        lines.extend(heaviest(items, share, subject).iter().map(|line| format!("{INDENT}{sign} {line}")));
    }
    lines
}

/// A text on one line of this width, or on two if there are as many.
fn wrapped(text: &str, width: usize, lines: usize, subject: &Subject) -> Vec<String> {
    let Some((full, _)) = text.char_indices().nth(width).filter(|_| lines > 1) else {
        return vec![subject.excerpt(text, width)];
    };
    let (first, rest) = text.split_at(text[..full].rfind(' ').filter(|at| *at > full / 2).unwrap_or(full));
    vec![first.to_owned(), subject.excerpt(rest.trim_start(), ITEM_WIDTH)]
}

struct Item {
    text: String,
    weight: Weight,
    has_subject: bool,
}

/// As many of the heaviest items as fit into `most` lines, in their order.
fn heaviest(items: &[Item], most: usize, subject: &Subject) -> Vec<String> {
    /// No line holds more items.
    const ON_A_LINE: usize = 8;
    if items.iter().all(|item| item.weight == items[0].weight && !item.has_subject) {
        return packed(&items.iter().map(|item| item.text.clone()).collect::<Vec<_>>(), most);
    }
    let mut chosen: Vec<usize> = (0..items.len()).collect();
    chosen.sort_by_key(|index| Reverse((items[*index].weight, items[*index].has_subject)));
    chosen.truncate(most * ON_A_LINE);
    let essentials = items.iter().filter(|item| item.weight == Weight::Essential).count();
    let lines_of = |item: &Item| if essentials < most && item.has_subject { 2 } else { 1 };
    loop {
        let mut in_order = chosen.clone();
        in_order.sort_unstable();
        let shown = in_order.iter().map(|index| &items[*index]);
        let mut texts = Vec::from_iter(shown.flat_map(|item| wrapped(&item.text, ITEM_WIDTH, lines_of(item), subject)));
        if let Some(last) = texts.last_mut().filter(|_| chosen.len() < items.len()) {
            *last += &format!(" (+{})", items.len() - chosen.len());
        }
        let lines = packed(&texts, usize::MAX);
        if lines.len() <= most || chosen.len() == 1 {
            return lines;
        }
        chosen.pop();
    }
}

/// Joins items into at most `most` lines, and counts those that do not fit.
fn packed(items: &[String], most: usize) -> Vec<String> {
    let width = WIDTH - INDENT.len() - 2;
    let mut lines = vec![String::new()];
    for (nth, item) in items.iter().enumerate() {
        // One long item must not hide all others.
        let item = &cut(item, if items.len() > most { width * 2 / 3 } else { width });
        let is_last_line = lines.len() == most;
        let Some(line) = lines.last_mut() else { break };
        let used = line.chars().count() + if line.is_empty() { 0 } else { 2 };
        let reserved = if is_last_line && nth + 1 < items.len() { MORE } else { 0 };
        let left = width.saturating_sub(used + reserved);
        if line.is_empty() || item.chars().count() <= left || is_last_line && left >= 30 {
            line.extend([if line.is_empty() { "" } else { "; " }, &cut(item, left)]);
        } else if is_last_line {
            *line = format!("{} (+{})", cut(line, width - MORE), items.len() - nth);
            break;
        } else {
            lines.push(cut(item, width));
        }
    }
    lines
}

pub(super) fn cut(text: &str, width: usize) -> String {
    if text.chars().count() <= width { text.to_owned() } else { format!("{text:.0$}...", width.saturating_sub(3)) }
}

pub(super) fn printable(text: &str) -> String {
    let mut printable = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_control() { printable.extend(c.escape_debug()) } else { printable.push(c) }
    }
    printable
}

/// The last folder and the file, if the whole path would crowd out the step.
fn tail_of(place: &str) -> &str {
    const PLACE_CHARS: usize = 28;
    let second_last = place.rmatch_indices('/').nth(1).filter(|_| place.len() > PLACE_CHARS);
    second_last.map_or(place, |(slash, _)| &place[slash + 1..])
}

/// A file from a registry begins with its package.
fn short_path(file: &str) -> &str {
    let in_registry = file.split_once("/registry/src/").and_then(|(_, rest)| rest.split_once('/'));
    in_registry.or(file.split_once("instrumented/source/")).map_or(file, |(_, rest)| rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_that_do_not_fit_are_counted() {
        let items = vec!["é".repeat(40); 7];
        let lines = packed(&items, 2);
        assert!(lines.iter().all(|line| INDENT.len() + 2 + line.chars().count() <= WIDTH), "{lines:?}");
        assert!(lines.len() == 2 && lines[1].ends_with(" (+3)"), "{lines:?}");
        assert_eq!(printable("a\u{1b}[2J\n"), "a\\u{1b}[2J\\n");
    }

    #[test]
    fn the_lightest_items_are_left_out() {
        let item = |letter: &str, weight| Item { text: letter.repeat(50), weight, has_subject: false };
        let items = [item("a", Weight::Routine), item("b", Weight::Ordinary), item("c", Weight::Essential)];
        assert_eq!(heaviest(&items, 1, &Subject::default()), [format!("{}; {} (+1)", items[1].text, items[2].text)]);
    }
}
