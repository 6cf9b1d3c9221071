//! Reads and writes the key `outside`, which makes a role a built-in HTTP service.

use super::executable::reject;
use super::reader::Section;
use super::value::quoted;
use contract::program::OutsideService;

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

fn is_request(text: &str) -> bool {
    text.split_once(" /").is_some_and(|(method, path)| {
        !method.is_empty() && method.bytes().all(|it| it.is_ascii_uppercase()) && !path.contains(char::is_whitespace)
    })
}

pub(super) fn write(service: &OutsideService) -> String {
    let list = |effects: &Vec<String>| format!("[{}]", Vec::from_iter(effects.iter().map(|it| quoted(it))).join(", "));
    format!("outside = {}\n", service.effects.as_ref().map_or_else(|| "true".to_owned(), list))
}
