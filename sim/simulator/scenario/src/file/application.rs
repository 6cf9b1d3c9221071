//! Reads and writes the keys that test an ordinary project: `project`, `command`, `step` and `finally`.

#![allow(clippy::disallowed_methods, reason = "it finds the folder that a scenario names")]

use super::executable::{bases, reject};
use super::keys::{Form, Key};
use super::reader::{Placed, Section};
use super::value::quoted;
use crate::file::{Limits, NodeGroup, Scenario};
use contract::Duration;
use contract::plan::RoleKind;
use contract::program::{Application, Executable, FinalCheck, Main, OutsideService, Ticks};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const TIMEOUT: Duration = Duration::from_secs(10);
/// A script of a test template may be a whole test suite.
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(300);
/// The defaults of `limits.settle` and `limits.watch`. Graphile Worker takes a job back after four hours, and SQS after
/// at most twelve.
pub(crate) const SETTLE: Duration = Duration::from_secs(5);
pub(crate) const WATCH: Duration = Duration::from_secs(12 * 3_600);
/// Without that key, work that is left gets this long, so that a daily batch has had its turn.
pub(crate) const LONGEST_JOB: Duration = Duration::from_secs(25 * 3_600);
/// About how long the steps of a run take under faults.
pub(crate) const PACE: Duration = Duration::from_secs(15);
/// Their workers may take this many times as long.
pub(crate) const PACES: u32 = 12;

/// The times beside `finally.ticks`.
const TICKS: &[Key] = &[
    Key { name: "every", about: "The time from one tick to the next.", form: Form::Time, field: None },
    Key { name: "offset", about: "The time from midnight UTC to a tick.", form: Form::Time, field: None },
];

/// The roles that have one of these keys.
fn roles_with<'a>(top: &Section<'a>, keys: &[&str]) -> Vec<&'a str> {
    let programs = top.get("program").and_then(|it| it.get_ref().as_table()).into_iter().flatten();
    let has_key = |program: &Placed<'_>| keys.iter().any(|key| program.get_ref().get(*key).is_some());
    programs.filter(|(_, program)| has_key(program)).map(|(name, _)| &**name.get_ref()).collect()
}

/// Whether the file describes its nodes by their commands, and so needs neither `title` nor `nodes`.
pub(super) fn is_one(top: &Section<'_>) -> bool {
    !roles_with(top, &["command", "step", "image", "test_template"]).is_empty()
}

/// Gives one node to each role of this kind that has a shell command, and that the file does not count.
pub(super) fn add_groups(top: &Section<'_>, kind: RoleKind, groups: &mut Vec<NodeGroup>) {
    for role in roles_with(top, &["command", "step", "finally", "image", "once", "test_template", "outside"])
        .into_iter()
        .filter_map(|name| top.registry.role(name))
    {
        if role.kind == kind && groups.iter().all(|group| group.role.name != role.name) {
            groups.push(NodeGroup::new(*role, 1));
        }
    }
}

/// Each step and each restart of an application costs real time, so its runs are short by default. With a `step`, the
/// faults end with the work.
pub(super) fn usual_limits(top: &Section<'_>) -> Limits {
    let safety = if roles_with(top, &["step", "test_template"]).is_empty() { PACE } else { PACES * PACE };
    Limits { requests: 16, safety, liveness: Duration::from_secs(30), ..Limits::default() }
}

/// Finds the project. A shrunk file lies anywhere, so its path starts at the scenario that it was shrunk from.
fn read_project(top: &Section<'_>, scenario: &Scenario) -> Option<PathBuf> {
    let written = scenario.options.top.project.as_ref()?;
    let place = top.get("project")?.span();
    let mut file = PathBuf::from(&scenario.path);
    if let Some(origin) = scenario.expect.origin.as_ref().filter(|_| Path::new(written).is_relative()) {
        let Some(found) = find_origin(scenario, origin.as_ref()) else {
            let help = "run this command in the project, or correct `expect.origin` if that file has moved";
            reject(top, format!("this path starts at the folder of {origin}, which was not found"), place, help);
            return None;
        };
        file = found;
    }
    let found = file.with_file_name(".").join(written).canonicalize().ok();
    let found = found.filter(|folder| folder.is_dir() && folder.parent().is_some());
    if found.is_none() {
        let help = r#"write its path from this scenario's folder, as in project = ".""#;
        reject(top, format!("{written:?} is not the folder of a project"), place, help);
    }
    found
}

/// The beginning of the path may belong to another machine, so ever shorter ends of it are tried.
fn find_origin(scenario: &Scenario, origin: &Path) -> Option<PathBuf> {
    let bases = bases(scenario.path.as_ref(), true, origin.to_str());
    let mut ends = (0..origin.iter().count()).map(|skipped| PathBuf::from_iter(origin.iter().skip(skipped)));
    ends.find_map(|end| bases.iter().map(|base| base.join(&end)).find(|path| path.is_file()))
}

/// Reads the commands of a role. `text` checks one of them, given its key.
pub(super) fn read(
    section: &Section<'_>,
    kind: RoleKind,
    text: impl Fn(&str, &Placed<'_>) -> Option<String>,
) -> Application {
    let command = |key: &str, value: &Placed<'_>| {
        let command = text(key, value)?;
        if command.trim().is_empty() {
            reject(section, format!("`{key}` is empty"), value.span(), "write a shell command, or remove this key");
        }
        Some(command)
    };
    check_combination(section, kind);
    let mut application = Application::default();
    application.main = match (section.get("command"), section.get("path")) {
        (Some(value), _) => Main::Command(command("command", value).unwrap_or_default()),
        (_, Some(_)) => Main::Path,
        _ if runs_image(section, kind) => Main::Path,
        _ => Main::Idle,
    };
    application.step = section.get("step").map(|value| command("step", value).unwrap_or_default());
    application.outside = super::outside::read(section);
    application.finally = section.get("finally").and_then(|value| read_check(section, value, command));
    application
}

fn read_check<'a>(
    section: &Section<'a>,
    value: &'a Placed<'a>,
    command: impl Fn(&str, &Placed<'_>) -> Option<String>,
) -> Option<FinalCheck> {
    let Some(table) = value.get_ref().as_table() else {
        return Some(FinalCheck { command: command("finally", value)?, lists_received: false, ticks: None });
    };
    let has_only = |keys: &[&str]| table.keys().all(|key| keys.contains(&&**key.get_ref()));
    if let Some(received) = table.get("received").filter(|_| has_only(&["received"])) {
        return Some(FinalCheck { command: command("received", received)?, lists_received: true, ticks: None });
    }
    let Some(ticks) =
        table.get("ticks").filter(|_| table.contains_key("every") && has_only(&["ticks", "every", "offset"]))
    else {
        let help = r#"write finally = "./check.sh", finally.received = "./list-orders.sh", or finally = { ticks = "./list-runs.sh", every = "1h" }"#;
        let message = "the table `finally` has only the key `received`, or `ticks` with `every` and `offset`";
        reject(section, message.to_owned(), value.span(), help);
        return None;
    };
    let times = section.open("finally", value, TICKS)?;
    let (every, offset): (Duration, Duration) = (times.read("every")?, times.read("offset").unwrap_or_default());
    if every.is_zero() || every.subsec_nanos() + offset.subsec_nanos() > 0 || offset >= every {
        let message = "`every` and `offset` must be whole seconds, and `offset` the smaller one";
        reject(section, message.to_owned(), value.span(), r#"half past each hour is every = "1h", offset = "30m""#);
        return None;
    }
    Some(FinalCheck { command: command("ticks", ticks)?, lists_received: false, ticks: Some(Ticks { every, offset }) })
}

/// Whether the role starts its image's own program. A client may need the image only for its commands.
fn runs_image(section: &Section<'_>, kind: RoleKind) -> bool {
    let has = |key: &str| section.get(key).is_some();
    has("image")
        && (kind == RoleKind::System
            || has("args")
            || has("once")
            || !["step", "finally", "test_template"].into_iter().any(has))
}

fn check_combination(section: &Section<'_>, kind: RoleKind) {
    let refuse = |key: &str, why: &str, help: &str| {
        if let Some(place) = section.key_place(key) {
            reject(section, format!("`{key}` {why}"), place, help);
        }
    };
    let has = |key: &str| section.get(key).is_some();
    if has("path") {
        refuse("command", "cannot be combined with `path`", "give each of them a role of its own");
    }
    if kind == RoleKind::Workload && (has("path") || has("command") || has("args")) {
        let help = "remove this role from [[workload]] to make it a server, or give this key a role of its own";
        for key in ["step", "test_template"] {
            refuse(key, "cannot run beside the program of a client", help);
        }
    }
    if !has("path") && (has("command") || !has("image")) {
        refuse("args", "is only for `path` or an image's own program", "write the arguments in the command");
        refuse("other_path", "is only for `path`", "write `other_command` instead");
    }
    if !has("command") {
        refuse("other_command", "is only for `command`", "write `other_path` or `other_image` instead");
    }
    if !has("step") {
        refuse("already_accepted", "is only for `step`", "move it to the role that takes the steps");
    }
    if section.get("finally").is_none_or(|it| it.get_ref().get("received").is_none()) {
        refuse("expires", "is only for `finally.received`", "move it to the role that lists the ids");
    }
    if has("test_template") {
        for key in ["step", "finally", "draws"] {
            refuse(key, "cannot be combined with `test_template`", "give it a role of its own");
        }
    } else if !has("step") && !has("finally") && !has("health") {
        refuse("timeout", "is only for `step`, `finally`, `health` and `test_template`", "remove this key");
    }
}

/// Gives each executable what follows from the rest of the file.
pub(super) fn complete(top: &Section<'_>, scenario: &mut Scenario) {
    let project = read_project(top, scenario);
    check_single_nodes(top, scenario);
    let has_steps = scenario.applications().any(|it| it.step.is_some());
    let must_get_ids = |service: &OutsideService| has_steps && service.effects.as_ref().is_none_or(|it| !it.is_empty());
    let is_listed = scenario.lists_received() || scenario.applications().flat_map(|it| &it.outside).any(must_get_ids);
    let has_test_template = scenario.applications().any(|it| it.test_template.is_some());
    let is_named =
        scenario.expect.oracles.iter().any(|name| matches!(*name, "delivery" | "at_least_once" | "delivery_order"));
    for program in scenario.groups.iter_mut().filter_map(|group| group.program.as_mut()) {
        let Some(executable) = &mut Arc::make_mut(&mut program.spec).executable else { continue };
        let Executable { application, container, .. } = Arc::make_mut(executable);
        application.project = project.clone().filter(|_| container.is_none()).map(PathBuf::into_os_string);
        application.timeout = program.options.timeout.unwrap_or(if application.test_template.is_some() {
            SCRIPT_TIMEOUT
        } else {
            TIMEOUT
        });
        application.acknowledges = is_listed || is_named;
        application.already_accepted = program.options.already_accepted.clone().map(|statuses| statuses.0);
        application.is_beside_steps = has_steps;
        application.is_beside_test_template = has_test_template;
        application.has_own_loopback = program.options.own_loopback.unwrap_or(container.is_some());
        if let Some(service) = &mut application.outside {
            service.lists_received = must_get_ids(service);
        }
    }
}

/// Neither the scripts of several nodes nor the records of several services would be coordinated.
fn check_single_nodes(top: &Section<'_>, scenario: &Scenario) {
    let mut templates = 0;
    for group in &scenario.groups {
        let Some(Executable { application, .. }) = group.executable() else { continue };
        templates += if application.test_template.is_some() { group.count } else { 0 };
        let (key, message, help) = match &application.outside {
            Some(_) if group.count > 1 => ("outside", "an outside service has one node", "remove it from `nodes`"),
            None if application.test_template.is_some() && templates > 1 => {
                ("test_template", "only one node can have a test template", "its drivers run in parallel on that node")
            }
            _ => continue,
        };
        let value = top.get("program").and_then(|it| it.get_ref().get(group.role.name)?.get_ref().get(key));
        reject(top, message.to_owned(), value.map_or_default(Placed::span), help);
    }
}

/// The lines of the commands in their table.
pub(super) fn write(application: &Application) -> String {
    let mut text = match &application.main {
        Main::Command(command) => format!("command = {}\n", quoted(command)),
        Main::Path | Main::Idle => String::new(),
    };
    text.extend(application.step.iter().map(|command| format!("step = {}\n", quoted(command))));
    text.extend(application.test_template.iter().map(|it| format!("test_template = {}\n", quoted(&it.folder))));
    text.extend(application.outside.iter().map(super::outside::write));
    text.extend(application.finally.iter().map(|FinalCheck { command, lists_received, ticks }| match ticks {
        Some(Ticks { every, offset }) => {
            let (every, offset) = (every.as_secs(), offset.as_secs());
            format!("finally = {{ ticks = {}, every = \"{every}s\", offset = \"{offset}s\" }}\n", quoted(command))
        }
        None => format!("finally{} = {}\n", if *lists_received { ".received" } else { "" }, quoted(command)),
    }));
    text
}
