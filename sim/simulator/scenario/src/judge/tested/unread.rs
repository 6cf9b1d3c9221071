//! Recognises facts that are meant for an oracle, which does not run or does not know them by that name.

use contract::Fact;
use contract::history::INVOKE;
use oracles::skipped::{REGISTERS, TRANSACTIONS};
use oracles::{OracleKind, Panel};

/// The kinds of facts that show which oracle a program expects.
const KINDS: &[(&str, &str)] = &[
    ("log.acked", "durability"),
    ("delivery.acked", "delivery"),
    ("log.committed", "agreement"),
    ("leader.elected", "leadership"),
    ("fold.applied", "fold"),
    ("gauge.limit", "bounded_growth"),
    ("lock.acquired", "mutual_exclusion"),
    ("resource.write", "mutual_exclusion"),
    ("session.read", "sessions"),
    ("stream.delivered", "prefix"),
];

/// The actions of each model, with the oracles that check it.
const ACTIONS: &[(&[&str], &[&str])] =
    &[(&["write", "cas"], REGISTERS), (&["txn"], TRANSACTIONS), (&["members"], &["set"]), (&["sum"], &["counter"])];

/// Each action, the other names that people give it, and the oracles that read it.
const NAMES: &[(&str, &[&str], &[&str])] = &[
    ("read", &["get"], REGISTERS),
    ("write", &["put", "set", "update"], REGISTERS),
    ("cas", &["compare_and_set", "compare_and_swap"], REGISTERS),
    ("txn", &["tx", "transaction"], TRANSACTIONS),
    ("insert", &["add"], &["set"]),
    ("members", &["read"], &["set"]),
    ("add", &["incr", "increment"], &["counter"]),
    ("sum", &["read", "get"], &["counter"]),
];

/// The complaint about a kind that no oracle of the run reads. Actors report for many oracles, of which a
/// scenario chooses some. So of theirs only acknowledgements are named.
pub(crate) fn kind(kind: &str, is_from_program: bool) -> Option<String> {
    let (_, oracle) = KINDS.iter().find(|(known, _)| *known == kind)?;
    (is_from_program || matches!(*oracle, "durability" | "delivery"))
        .then(|| format!("`{kind}` is not checked: add \"{oracle}\" to `expect.oracles`"))
}

/// A complaint for each of the omitted `oracles` that declares one of the `unread` kinds.
pub(crate) fn omitted<'k>(oracles: &[OracleKind], unread: impl Iterator<Item = &'k str>) -> Vec<String> {
    let unread = Vec::from_iter(unread);
    let has_facts = |oracle: &&OracleKind| {
        let panel = Panel::new(&[**oracle]);
        unread.iter().any(|kind| !panel.declared_readers(kind).is_empty())
    };
    let complaint = |OracleKind { name, .. }: &OracleKind| {
        format!(
            "the facts of the oracle `{name}` are reported, but it does not run: add \"{name}\" to `expect.oracles`"
        )
    };
    oracles.iter().filter(has_facts).map(complaint).collect()
}

/// The complaint about a program's action, unless one of the `running` oracles checks it.
pub(crate) fn action(action: &str, running: &[&str]) -> Option<String> {
    let (_, oracles) = ACTIONS.iter().find(|(actions, _)| actions.contains(&action))?;
    let is_checked = oracles.iter().any(|oracle| running.contains(oracle));
    (!is_checked).then(|| format!("the action \"{action}\" is not checked: add \"{}\" to `expect.oracles`", oracles[0]))
}

/// The complaint about an action or a field that the `named` oracles ignore, although it resembles one of theirs.
pub(crate) fn misnamed(fact: &Fact, named: &[&str]) -> Option<String> {
    match &*fact.kind {
        INVOKE => misnamed_action(fact.text("action")?, named),
        "log.read" => misnamed_field(fact, "until").or_else(|| misnamed_field(fact, "since")),
        "delivery.sent" if named.contains(&"delivery_order") => misnamed_field(fact, "key"),
        _ => None,
    }
}

/// The oracles themselves notice that a required field is missing.
fn misnamed_field(fact: &Fact, optional: &str) -> Option<String> {
    let (written, _) = fact.fields.iter().find(|(name, _)| strsim::damerau_levenshtein(name, optional) == 1)?;
    fact.get(optional).is_none().then(|| format!("`{}` has no field `{written}`: call it `{optional}`", fact.kind))
}

fn misnamed_action(action: &str, named: &[&str]) -> Option<String> {
    let running = if named.is_empty() { &["linearizability", "cycles"] } else { named };
    let mut expected = NAMES.iter().filter_map(|(name, synonyms, oracles)| {
        Some((*name, *synonyms, oracles.iter().find(|oracle| running.contains(oracle))?))
    });
    if expected.clone().any(|(name, ..)| name == action) {
        return None;
    }
    let written = action.to_ascii_lowercase();
    // A letter more or another letter often makes another word, as in "ready" and "head".
    let is_typo = |name: &str| {
        written.chars().all(|letter| name.contains(letter)) && strsim::damerau_levenshtein(name, &written) <= 1
    };
    let (name, _, oracle) = expected.find(|(name, synonyms, _)| is_typo(name) || synonyms.contains(&&*written))?;
    Some(format!("`{oracle}` ignores the action \"{action}\": call it \"{name}\""))
}
