//! Reads the keys `depends_on`, `health`, `once`, `aliases` and the others about the starts of a role.

use super::container;
use super::diagnostic::unknown;
use super::executable::reject;
use super::reader::Section;
use super::value::Restart;
use crate::file::{NodeGroup, Scenario};
use contract::plan::RoleKind;
use std::sync::Arc;

/// The longest name in the DNS.
const ALIAS_BYTES_MAX: usize = 253;

/// Gives each executable these keys.
pub(super) fn complete(groups: &mut [NodeGroup]) {
    let needed = groups.iter().filter_map(|group| group.program.as_ref());
    let needed = needed.flat_map(|it| [&it.options.depends_on, &it.options.setup_needs]).flatten().flatten();
    let needed = Vec::from_iter(needed.cloned());
    for group in groups {
        let Some(program) = &mut group.program else { continue };
        let Some(executable) = Arc::make_mut(&mut program.spec).executable.as_mut().map(Arc::make_mut) else {
            continue;
        };
        // Under Docker too, an image's check that can never pass does no harm until something waits for it.
        let image = executable.container.as_ref().filter(|_| needed.iter().any(|role| role == group.role.name));
        executable.start.health = program.options.health.clone().or_else(|| container::health(&image?.image));
        executable.start.depends_on = program.options.depends_on.clone().unwrap_or_default();
        executable.start.starts_after = program.options.starts_after.clone().unwrap_or_default();
        if let Some(Restart::OnFailure(most)) = program.options.restart {
            executable.start.restarts_max = most;
        }
        executable.start.is_once = program.options.once == Some(true);
        executable.start.before_start.clone_from(&program.options.before_start);
        executable.start.always_restarts = program.options.restart == Some(Restart::Always);
        executable.aliases = program.options.aliases.clone().unwrap_or_default();
    }
}

/// Checks the table of the group with this index, once all groups are complete.
pub(super) fn check(section: &Section<'_>, scenario: &Scenario, index: usize) {
    let group = &scenario.groups[index];
    let refuse = |key: &str, why: &str, help: &str| {
        if let Some(place) = section.key_place(key) {
            reject(section, format!("`{key}` {why}"), place, help);
        }
    };
    if group.role.kind != RoleKind::System {
        for key in ["health", "restart", "before_start", "durable"] {
            refuse(key, "is only for a server", "remove this key");
        }
    } else if group.is_once() {
        refuse("once", "is not for a role in `nodes`", "remove this role from `nodes`");
    }
    if group.executable().and_then(|it| it.container.as_ref()).is_some_and(|it| !it.has_shell) {
        refuse("before_start", "needs a shell, but the image has none", "remove this key, or use another image");
    }
    if group.is_once() {
        refuse("step", "cannot be combined with `once`", "give it a role of its own");
    }
    let services = scenario.groups.iter().filter(|it| it.is_executable_server() || it.is_once());
    let services = Vec::from_iter(services.map(|it| it.role.name));
    for key in ["depends_on", "starts_after"] {
        for (role, place) in section.names(key).into_iter().flatten().filter(|(it, _)| !services.contains(it)) {
            section.sink.push(unknown("server or one-off service", role, place, &services));
        }
        if scenario.with_dependencies(group.dependencies()).contains(&index) {
            refuse(key, "leads back to this role", "remove one of these dependencies");
        }
    }
    refuse("run_once", "is only for a service of `compose`", "give the command a role with `once = true`");
    if group.executable().is_some_and(|it| it.container.is_none() && it.start.restarts_max.is_some()) {
        refuse("restart", "can have a limit only with `image`", r#"write "on-failure""#);
    }
    for (alias, place) in section.names("aliases").into_iter().flatten() {
        let is_plain = alias.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.'));
        if !is_plain || !(1..=ALIAS_BYTES_MAX).contains(&alias.len()) {
            let help = format!("use up to {ALIAS_BYTES_MAX} letters, digits, `.`, `-` and `_`");
            reject(section, format!("{alias:?} cannot be the name of a host"), place, &help);
        }
    }
}
