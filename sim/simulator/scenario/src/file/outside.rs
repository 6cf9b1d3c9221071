//! Reads and writes the key `outside`, which makes a role a built-in HTTP service.

use super::executable::reject;
use super::reader::Section;
use super::value::quoted;
use super::{FaultEntry, Scenario};
use contract::program::OutsideService;
use kernel::FaultKind;

/// The service runs no program, so it takes no other key than these.
const KEYS: [&str; 2] = ["outside", "aliases"];
const HELP: &str = r#"write outside = true, or name the requests that take effect, as in outside = "POST /charges""#;

pub(super) fn read(section: &Section<'_>) -> Option<OutsideService> {
    let value = section.get("outside")?;
    for (key, place, _) in section.entries().filter(|(key, ..)| !KEYS.contains(key)) {
        reject(section, format!("an outside service has no `{key}`"), place, "remove this key, or `outside`");
    }
    if value.get_ref().as_bool() == Some(true) {
        return Some(OutsideService::default());
    }
    let items = value.get_ref().as_array().map_or_else(|| vec![value], |list| list.iter().collect());
    let mut effects = Vec::new();
    for item in items {
        match item.get_ref().as_str().filter(|text| is_request(text)) {
            Some(request) => effects.push(request.to_owned()),
            None => reject(section, "this is neither `true` nor a method and a path".to_owned(), item.span(), HELP),
        }
    }
    Some(OutsideService { effects: Some(effects), lists_received: false })
}

/// Every provider fails now and then, so a file whose seeds draw their faults need not ask for that.
pub(super) fn imply_errors(scenario: &mut Scenario) {
    let targets = scenario.nodes_where(|group, _| group.is_outside);
    let is_drawn = |fault: &FaultEntry| !fault.scripted && !fault.is_disabled() && fault.fault_kind().is_some();
    let is_listed = scenario.faults.iter().any(|fault| fault.fault_kind() == Some(FaultKind::OutsideError));
    let draws_faults = scenario.swarm.faults && !scenario.stores_a_run() && scenario.faults.iter().any(is_drawn);
    if draws_faults && !is_listed && !targets.is_empty() {
        scenario.faults.push(FaultEntry { is_implied: true, ..FaultEntry::new(FaultKind::OutsideError, targets) });
    }
}

fn is_request(text: &str) -> bool {
    text.split_once(" /").is_some_and(|(method, path)| {
        !method.is_empty() && method.bytes().all(|it| it.is_ascii_uppercase()) && !path.contains(char::is_whitespace)
    })
}

pub(super) fn write(service: &OutsideService) -> String {
    let list = |effects: &Vec<String>| format!("[{}]", Vec::from_iter(effects.iter().map(|it| quoted(it))).join(", "));
    format!("outside = {}\n", service.effects.as_ref().map_or_else(|| "true".to_owned(), list))
}
