//! Parses one `[[fault]]`: which keys its kind takes, and which nodes it affects.

use crate::file::diagnostic::{listed, nearest, unknown};
use crate::file::reader::{Place, Section};
use crate::file::settings::FaultOptions;
use crate::file::{EntryKind, FaultEntry, Scenario};
use contract::NodeId;
use contract::time::nanos;
use kernel::{Family, FaultKind, FaultVariant, Span};
use std::collections::BTreeSet;

/// The facts that the simulator itself emits.
const SYSTEM_FACTS: [&str; 2] = ["system.boot", "system.exit"];

/// Reads a fault; `None` if its kind is unknown.
pub(crate) fn read_fault(section: &Section<'_>, scenario: &Scenario) -> Option<FaultEntry> {
    section.check_keys();
    section.required("kind");
    let kind = section.read("kind")?;
    check_strength(section, kind);
    check_alternatives(section);
    refuse(section, kind, "messages", meets_messages, "leave it out", "faults that affect single messages:");
    refuse(section, kind, "peers", takes_peers, "not a link fault", "leave it out; faults of links have peers:");
    let variant = read_variant(section, kind);
    check_before(section, kind, variant);
    let mut targets = match kind {
        FaultKind::OutsideError => read_services(section, scenario),
        _ => read_targets(section, scenario, variant),
    };
    let peers = read_peers(section, scenario, kind, &mut targets);
    check_damage(section, scenario, kind, &targets);
    let fault = FaultEntry {
        scope: section.read("scope").unwrap_or_default(),
        options: FaultOptions::read(section, &[]),
        chance_ppm: section.read("chance"),
        amount: section.read("amount"),
        messages: section.read("messages"),
        ..FaultEntry::of(EntryKind::Fault { kind, variant, after: read_after(section), peers }, targets)
    };
    let fault = read_schedule(section, fault);
    check_timing(section, &fault);
    Some(fault)
}

/// Reads the key `target` of a fault or an action.
pub(super) fn read_targets(section: &Section<'_>, scenario: &Scenario, variant: Option<FaultVariant>) -> Vec<NodeId> {
    let targets = read_nodes(section, scenario, "target").unwrap_or_else(|| scenario.usual_targets(variant));
    // A shrunk file may be older than the key, and `keep_within` drops what its scenario no longer allows.
    if scenario.expect.signature.is_some() {
        return targets;
    }
    let is_unfit = |node: &NodeId| scenario.group_of(*node).is_some_and(|index| !scenario.groups[index].has_image);
    if let Some(variant) =
        variant.filter(|it| it.needs_container() && (targets.is_empty() || targets.iter().any(is_unfit)))
    {
        let place = section.key_place("target").unwrap_or_else(|| section.place.clone());
        let help = Some("name only servers with an `image`, or remove this fault".to_owned());
        section.push(format!("variant `{}` is only for containers", variant.name()), place, "has another target", help);
        return targets;
    }
    let mut spared = scenario.members().filter(|(group, _)| group.is_spared);
    if let Some(place) = section.key_place("target") {
        if let Some((group, _)) = spared.find(|(_, nodes)| nodes.iter().any(|node| targets.contains(node))) {
            let help = "remove it from `target`; to cut others off from it, name it in `peers`".to_owned();
            section.push(format!("the role `{}` gets no faults", group.role.name), place, "names it", Some(help));
        }
    } else if targets.is_empty() && spared.next().is_some() {
        let help = "count the role to be tested in `nodes`, or name it in `target`".to_owned();
        section.push("no server gets faults".to_owned(), section.place.clone(), "has no target", Some(help));
    }
    targets
}

/// Reads the key `target` of the fault `outside_error`.
fn read_services(section: &Section<'_>, scenario: &Scenario) -> Vec<NodeId> {
    let services = scenario.nodes_where(|group, _| group.is_outside);
    let targets = read_nodes(section, scenario, "target").unwrap_or_else(|| services.clone());
    if services.is_empty() || targets.iter().any(|node| !services.contains(node)) {
        let place = section.key_place("target").unwrap_or_else(|| section.place.clone());
        let help = "it is for a role such as program.payments.outside = true".to_owned();
        section.push("`outside_error` needs an outside service".to_owned(), place, "has none", Some(help));
    }
    targets
}

fn check_timing(section: &Section<'_>, fault: &FaultEntry) {
    let FaultOptions { points, long, .. } = fault.options;
    for (key, is_refused, kinds) in [
        (
            "points",
            points == Some(true) && !fault.can_aim_at_points(),
            "pause or partition of one node, without `variant`",
        ),
        (
            "long",
            long == Some(true) && !fault.can_be_long(),
            "pause, partition, disk_full or outside_error of one node, without `points`",
        ),
    ] {
        if let Some(place) = section.key_place(key).filter(|_| is_refused) {
            let help = format!(
                "`{key}` is for a process_crash, power_loss, {kinds}, `at`, `every`, `operations`, `after` and `before`"
            );
            section.push(format!("this fault has no `{key}`"), place, "leave it out", Some(help));
        }
    }
}

/// Only steps show whether a system has recovered from a long fault.
pub(super) fn check_long_faults(top: &Section<'_>, scenario: &Scenario) {
    if scenario.kind.has_steps() || scenario.faults.iter().all(|fault| fault.options.long != Some(true)) {
        return;
    }
    for place in top.sections("fault", super::keys::FAULT).iter().filter_map(|section| section.key_place("long")) {
        let help = Some(r#"write its length instead, as in lasts = "10s..2m""#.to_owned());
        top.push("`long` needs a role with a `step`".to_owned(), place, "leave it out", help);
    }
}

fn read_variant(section: &Section<'_>, kind: FaultKind) -> Option<FaultVariant> {
    let has_variants = |kind: FaultKind| kind.variants().next().is_some();
    refuse(section, kind, "variant", has_variants, "leave it out", "faults with variants:");
    let (name, place) = section.name("variant").filter(|_| has_variants(kind))?;
    let variant = kind.variant(name);
    if variant.is_none() {
        let known: Vec<&str> = kind.variants().map(FaultVariant::name).collect();
        section.sink.push(unknown("variant", name, place, &known));
    }
    if let Some(place) = section.key_place("peers").filter(|_| variant == Some(FaultVariant::DnsFailure)) {
        let help = Some("all lookups of the `target` fail".to_owned());
        section.push("variant `dns_failure` has no `peers`".to_owned(), place, "leave it out", help);
    }
    variant
}

fn check_before(section: &Section<'_>, kind: FaultKind, variant: Option<FaultVariant>) {
    refuse(section, kind, "before", FaultKind::is_crash, "leave it out", "faults that cut off a call:");
    let Some(place) = section.key_place("before").filter(|_| kind.is_crash()) else { return };
    let why = if matches!(variant, Some(FaultVariant::Sigterm | FaultVariant::Recreate)) {
        "a SIGTERM cuts off no call"
    } else if section.name("scope").is_some_and(|(scope, _)| scope != "node") {
        "a fault on several nodes hits them all at once"
    } else {
        return;
    };
    section.push("this fault has no `before`".to_owned(), place, "leave it out", Some(why.to_owned()));
}

/// Adds the keys that say when a fault or an action occurs.
pub(super) fn read_schedule(section: &Section<'_>, ask: FaultEntry) -> FaultEntry {
    let at: Option<Span> = section.read("at");
    FaultEntry {
        every: at.or(read_every(section)),
        lasts: section.read("lasts").or(section.read("relief")),
        limit: if at.is_some() { Some(1) } else { section.read("limit") },
        scripted: at.is_some(),
        key: section.read("key"),
        occurrences: section.read("occurrences"),
        ..ask
    }
}

/// Which of `chance` and `amount` a kind takes: those whose default is not zero.
pub fn strengths(kind: FaultKind) -> Vec<&'static str> {
    let usual = kind.usual_fault();
    let mut keys = Vec::new();
    if usual.chance_ppm > 0 {
        keys.push("chance");
    }
    if nanos(usual.amount.most) > 0 {
        keys.push("amount");
    }
    keys
}

fn check_strength(section: &Section<'_>, kind: FaultKind) {
    let takes = strengths(kind);
    for key in ["chance", "amount"] {
        if let Some(place) = section.key_place(key).filter(|_| !takes.contains(&key)) {
            let links = takes_peers(kind).then_some("peers");
            let has = ["kind", "target"].into_iter().chain(links);
            let has = has.chain(["scope", "after", "every", "at", "lasts", "limit"]).chain(takes.iter().copied());
            let help = Some(format!("it takes {}", listed(has)));
            section.push(format!("fault `{}` has no `{key}`", kind.name()), place, "leave it out", help);
        }
    }
}

/// Whether a kind affects single messages, so that a scenario may name them.
pub fn meets_messages(kind: FaultKind) -> bool {
    use FaultKind as F;
    matches!(kind, F::DelayTail | F::Loss | F::Duplication | F::Reordering | F::LateReplay | F::Clog)
}

/// Reports a key that this kind does not take, with the kinds that do; `label` says why, `help` introduces the list.
fn refuse(section: &Section<'_>, kind: FaultKind, key: &str, takes: fn(FaultKind) -> bool, label: &str, help: &str) {
    let Some(place) = section.key_place(key).filter(|_| !takes(kind)) else { return };
    let others = FaultKind::ALL.into_iter().filter(|kind| takes(*kind)).map(FaultKind::name);
    let help = Some(format!("{help} {}", listed(others)));
    section.push(format!("fault `{}` has no `{key}`", kind.name()), place, label, help);
}

pub(super) fn check_alternatives(section: &Section<'_>) {
    for (one, other, why) in [
        ("lasts", "relief", "they mean the same"),
        ("every", "at", "`at` is for one occurrence, `every` for many"),
        ("operations", "at", "`at` fixes the time of its one occurrence"),
        ("limit", "at", "`at` is one occurrence already"),
        ("occurrences", "at", "`at` is one occurrence already"),
    ] {
        if let (Some(_), Some(place)) = (section.key_place(one), section.key_place(other)) {
            let help = Some(format!("keep one of them: {why}"));
            section.push(format!("both `{one}` and `{other}`"), place, "the other one", help);
        }
    }
}

/// Reads `every`, which must not be zero: such a fault would occur forever without time advancing.
fn read_every(section: &Section<'_>) -> Option<Span> {
    let every: Span = section.read("every")?;
    if nanos(every.most) > 0 {
        return Some(every);
    }
    let place = section.key_place("every").unwrap_or_else(|| section.place.clone());
    let help = Some("for example every = \"5s..20s\"".to_owned());
    section.push("`every` must be greater than zero".to_owned(), place, "here", help);
    None
}

/// Whether a kind affects links, so that a scenario may name their other ends.
pub fn takes_peers(kind: FaultKind) -> bool {
    kind.family() == Family::Network && kind != FaultKind::Swizzle
}

/// Reads the other ends of the links. A target whose only peer is itself has no link to affect, and is removed.
fn read_peers(section: &Section<'_>, scenario: &Scenario, kind: FaultKind, targets: &mut Vec<NodeId>) -> Vec<NodeId> {
    let Some(place) = section.key_place("peers").filter(|_| takes_peers(kind)) else { return Vec::new() };
    let Some(peers) = read_nodes(section, scenario, "peers") else { return Vec::new() };
    if peers.is_empty() || targets.is_empty() {
        return peers; // An unknown name has already been reported.
    }
    targets.retain(|target| peers.iter().any(|peer| peer != target));
    if targets.is_empty() {
        let help = Some("name at least one node that is not the target".to_owned());
        section.push("no link lies between `target` and `peers`".to_owned(), place, "names only the target", help);
    }
    peers
}

/// Reads the kind of a fact: a component's name and further words, separated by dots. Only the simulator's own facts
/// can be checked against a list.
fn read_after(section: &Section<'_>) -> Option<String> {
    let (kind, place) = section.name("after")?;
    let is_word = |word: &str| {
        !word.is_empty() && word.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'_')
    };
    if kind.starts_with("system.") || nearest(kind, SYSTEM_FACTS).is_some() {
        if !SYSTEM_FACTS.contains(&kind) {
            section.sink.push(unknown("kind of fact", kind, place, &SYSTEM_FACTS));
        }
        return Some(kind.to_owned());
    }
    if kind.contains('.') && kind.split('.').all(is_word) {
        return Some(kind.to_owned());
    }
    let help = "write a fact that an actor states, as its component and its name: after = \"edge.acked\"; a report lists \
                the facts of a run, and every process states `system.boot` and `system.exit`";
    section.push(format!("`{kind}` is not a kind of fact"), place, "not like component.name", Some(help.to_owned()));
    None
}

/// The nodes named by a key; `None` if the key is missing.
pub(super) fn read_nodes(section: &Section<'_>, scenario: &Scenario, key: &str) -> Option<Vec<NodeId>> {
    let mut targets = BTreeSet::new();
    for (name, place) in section.names(key)? {
        let found = scenario.nodes_where(|group, index| {
            group.role.name == name
                || name.strip_prefix(group.role.name).is_some_and(|rest| rest == format!("-{index}"))
        });
        if found.is_empty() {
            report_target(section, scenario, name, place);
        } else {
            check_always_there(section, scenario, name, place);
        }
        targets.extend(found);
    }
    Some(targets.into_iter().collect())
}

/// Reports the name of a node that some seeds do not have.
fn check_always_there(section: &Section<'_>, scenario: &Scenario, name: &str, place: Place) {
    for group in &scenario.groups {
        let role = group.role.name;
        let index = name.strip_prefix(role).and_then(|rest| rest.strip_prefix('-')?.parse::<u64>().ok());
        if let Some(index) = index.filter(|index| *index >= group.counts().least) {
            let help = format!("name the role `{role}`, or give it at least {} nodes", index + 1);
            section.push(format!("some seeds have no node `{name}`"), place.clone(), "not always there", Some(help));
        }
    }
}

fn report_target(section: &Section<'_>, scenario: &Scenario, name: &str, place: Place) {
    let nodes = scenario.node_names();
    let mut known: Vec<&str> = scenario.groups.iter().map(|group| group.role.name).collect();
    known.extend(nodes.iter().take(8).map(String::as_str));
    section.sink.push(unknown("target", name, place, &known));
}

/// Reports a fault that destroys durable data if the budget allows that on none of its targets.
fn check_damage(section: &Section<'_>, scenario: &Scenario, kind: FaultKind, targets: &[NodeId]) {
    let budget = &scenario.budget;
    let allowed = |node: &NodeId| scenario.group_of(*node).is_some_and(|group| budget.damage[group] > 0);
    let Some(first) = targets.first() else { return };
    if !kind.damages() || budget.unsurvivable || targets.iter().any(allowed) {
        return;
    }
    let role = scenario.group_of(*first).map_or("edge", |group| scenario.groups[group].role.name);
    let message = format!("`{}` destroys durable data, and the budget allows that on none of its targets", kind.name());
    let help = format!(
        "under [budget], set how many nodes may lose data: damage = {{ {role} = 1 }}; \
         or, where no copy need survive, unsurvivable = true"
    );
    let place = section.get("kind").map_or(section.place.clone(), |value| value.span());
    section.push(message, place, "nothing may be damaged", Some(help));
}
