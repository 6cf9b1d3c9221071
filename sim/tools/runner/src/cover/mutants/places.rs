//! Finds the mistakes that can be made in a file.

use crate::cover::source::{self, Source, excerpt, last_line, line};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};
use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use syn::{BinOp, Expr, Lit, Stmt};
use xxhash_rust::xxh3::xxh3_64;

/// Methods that are easily confused.
const OPPOSITES: [(&str, &str); 8] = [
    ("all", "any"),
    ("first", "last"),
    ("first_key_value", "last_key_value"),
    ("front", "back"),
    ("min", "max"),
    ("min_by_key", "max_by_key"),
    ("pop_front", "pop_back"),
    ("saturating_add", "saturating_sub"),
];
/// Calls that only tell oracles what happens.
const REPORTS: [&str; 3] = ["emit", "mark", "mark_of"];

/// A kind of mistake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// A check is missing, or has a wrong comparison or connective.
    Condition,
    /// A number, truth value, sum or choice is wrong.
    Value,
    /// A call or an assignment is missing.
    MissingCall,
}

impl Kind {
    /// All kinds.
    pub const ALL: [Kind; 3] = [Kind::Condition, Kind::Value, Kind::MissingCall];

    /// Its name in reports.
    pub fn name(self) -> &'static str {
        ["condition", "value", "missing call"][self as usize]
    }
}

/// One mistake.
#[derive(Clone, Debug)]
pub struct Mutant {
    /// A hash of its file, function and code, which changes elsewhere do not affect.
    pub id: String,
    /// The number of its switch.
    pub number: u32,
    /// Its kind.
    pub kind: Kind,
    /// The path from the workspace's root.
    pub file: String,
    /// The function's name.
    pub function: String,
    /// The lines of the code that is replaced.
    pub lines: RangeInclusive<u32>,
    /// The mistake in words.
    pub change: String,
    pub(super) function_lines: RangeInclusive<u32>,
    pub(super) bytes: Range<usize>,
    /// The wrong expression; `None` for a statement that is left out.
    mutated: Option<String>,
}

impl Mutant {
    /// The text that goes before the original code.
    pub(super) fn opening(&self) -> String {
        let first = self.mutated.as_ref().map_or("{}, { ".to_owned(), |mutated| format!("{mutated}, "));
        format!("::stormproof_probe::switch!({}, {first}", self.number)
    }

    pub(super) fn closing(&self) -> &'static str {
        if self.mutated.is_some() { ")" } else { " });" }
    }
}

/// The mutants of a file.
pub fn find(path: &str, text: &str) -> syn::Result<Vec<Mutant>> {
    let source = Source::parse(text)?;
    let mut walk = Walk {
        source: &source,
        path,
        function: Function { name: String::new(), lines: 0..=0 },
        found: Vec::new(),
        equal: BTreeMap::new(),
    };
    walk.visit_file(&source.syntax);
    Ok(walk.found)
}

#[derive(Clone)]
struct Function {
    name: String,
    lines: RangeInclusive<u32>,
}

struct Walk<'s> {
    source: &'s Source<'s>,
    path: &'s str,
    /// The function that is being visited.
    function: Function,
    found: Vec<Mutant>,
    /// How many mutants have each description so far.
    equal: BTreeMap<String, u32>,
}

impl Walk<'_> {
    fn add(&mut self, kind: Kind, code: &impl Spanned, mutated: Option<String>) {
        // The wrong code goes on one line with the start of the right code.
        if mutated.as_ref().is_some_and(|it| it.contains('\n')) {
            return;
        }
        let original = excerpt(self.source.text(code));
        let change =
            mutated.as_ref().map_or(format!("no `{original}`"), |it| format!("`{}` for `{original}`", excerpt(it)));
        let Function { name: function, lines: function_lines } = self.function.clone();
        let description = format!("{} {function} {change}", self.path);
        let nth = self.equal.entry(description.clone()).and_modify(|nth| *nth += 1).or_default();
        let hash = xxh3_64(format!("{description} {nth}").as_bytes());
        self.found.push(Mutant {
            id: format!("{:012x}", hash >> 16),
            number: (hash >> 32) as u32,
            kind,
            file: self.path.to_owned(),
            function,
            lines: line(code)..=last_line(code),
            change,
            function_lines,
            bytes: self.source.bytes(code),
            mutated,
        });
    }

    /// The code with another text for one of its parts.
    fn with(&self, code: &Expr, part: &impl Spanned, text: &str) -> String {
        let whole = self.source.bytes(code);
        let part = self.source.bytes(part);
        [self.source.slice(whole.start..part.start), text, self.source.slice(part.end..whole.end)].concat()
    }

    fn function(&mut self, name: &syn::Ident, body: &syn::Block) {
        let inner = Function { name: name.to_string(), lines: line(name)..=last_line(body) };
        let outer = std::mem::replace(&mut self.function, inner);
        self.visit_block(body);
        self.function = outer;
    }

    fn binary(&mut self, code: &Expr, binary: &syn::ExprBinary) {
        let (kind, operator) = match binary.op {
            BinOp::Add(_) | BinOp::Sub(_) if self.source.text(&binary.right) == "1" => {
                self.add(Kind::Value, code, Some(self.source.text(&binary.left).to_owned()));
                return self.visit_expr(&binary.left);
            }
            BinOp::Add(_) => (Kind::Value, "-"),
            BinOp::Sub(_) => (Kind::Value, "+"),
            BinOp::Lt(_) => (Kind::Condition, "<="),
            BinOp::Le(_) => (Kind::Condition, "<"),
            BinOp::Gt(_) => (Kind::Condition, ">="),
            BinOp::Ge(_) => (Kind::Condition, ">"),
            BinOp::Eq(_) => (Kind::Condition, "!="),
            BinOp::Ne(_) => (Kind::Condition, "=="),
            BinOp::And(_) if !binds(code) => (Kind::Condition, "||"),
            BinOp::Or(_) => (Kind::Condition, "&&"),
            _ => return visit::visit_expr(self, code),
        };
        self.add(kind, code, Some(self.with(code, &binary.op, operator)));
        visit::visit_expr(self, code);
    }
}

/// Whether a condition has a `let`, which cannot be moved into a macro.
fn binds(condition: &Expr) -> bool {
    match condition {
        Expr::Let(_) => true,
        Expr::Binary(it) => binds(&it.left) || binds(&it.right),
        _ => false,
    }
}

/// Whether a statement is a call or an assignment that has to do with the system's behaviour.
fn is_omissible(statement: &Expr) -> bool {
    match statement {
        Expr::Try(it) => is_omissible(&it.expr),
        Expr::Await(it) => is_omissible(&it.base),
        Expr::MethodCall(it) => !REPORTS.iter().any(|name| it.method == name),
        Expr::Binary(it) => {
            matches!(it.op, BinOp::AddAssign(_) | BinOp::SubAssign(_) | BinOp::BitOrAssign(_) | BinOp::BitAndAssign(_))
        }
        Expr::Call(_) | Expr::Assign(_) => true,
        _ => false,
    }
}

impl Visit<'_> for Walk<'_> {
    source::visit_system_functions!();

    fn visit_stmt(&mut self, statement: &Stmt) {
        if self.source.text(statement).starts_with("#[cfg(") {
            return;
        }
        if matches!(statement, Stmt::Expr(code, Some(_)) if is_omissible(code)) {
            self.add(Kind::MissingCall, statement, None);
        }
        visit::visit_stmt(self, statement);
    }

    fn visit_arm(&mut self, arm: &syn::Arm) {
        let is_planted = source::guard(&arm.pat).is_some_and(|guard| self.source.is_planted(guard));
        if !is_planted && !source::is_conditional(&arm.attrs) {
            visit::visit_arm(self, arm);
        }
    }

    fn visit_expr(&mut self, code: &Expr) {
        match code {
            Expr::If(it) if self.source.is_planted(&it.cond) => {
                if let Some((_, otherwise)) = &it.else_branch {
                    self.visit_expr(otherwise);
                }
                return;
            }
            Expr::If(it)
                if it.else_branch.is_none() && !binds(&it.cond) && !source::block_only_panics(&it.then_branch) =>
            {
                self.add(Kind::Condition, &it.cond, Some("false".to_owned()));
            }
            Expr::Binary(it) => return self.binary(code, it),
            Expr::MethodCall(it) if REPORTS.iter().any(|name| it.method == name) => return,
            Expr::MethodCall(it) => {
                let mut pairs = OPPOSITES.into_iter().flat_map(|(one, other)| [(one, other), (other, one)]);
                if let Some((_, opposite)) = pairs.find(|(name, _)| it.method == name) {
                    self.add(Kind::Value, code, Some(self.with(code, &it.method, opposite)));
                }
            }
            Expr::Lit(it) => {
                let other = match &it.lit {
                    Lit::Bool(truth) => Some((!truth.value).to_string()),
                    Lit::Int(number) => {
                        number.base10_parse::<u16>().ok().map(|it| format!("{}{}", u32::from(it) + 1, number.suffix()))
                    }
                    _ => None,
                };
                if other.is_some() {
                    self.add(Kind::Value, code, other);
                }
            }
            // A constant cannot ask for a switch.
            Expr::Const(_) => return,
            Expr::Repeat(it) => return self.visit_expr(&it.expr),
            _ => {}
        }
        visit::visit_expr(self, code);
    }
}

#[cfg(test)]
mod tests {
    fn check(body: &str, expected: &[&str]) {
        let found = super::find("a.rs", &format!("fn a() {{ {body} }}")).unwrap();
        assert_eq!(found.iter().map(|it| &it.change).collect::<Vec<_>>(), expected);
    }

    #[test]
    fn conditions_values_and_calls_are_mutated() {
        check("if a || b {}", &["`false` for `a || b`", "`a && b` for `a || b`"]);
        check(
            "a.min(b - c) == 7u8",
            &[
                "`a.min(b - c) != 7u8` for `a.min(b - c) == 7u8`",
                "`a.max(b - c)` for `a.min(b - c)`",
                "`b + c` for `b - c`",
                "`8u8` for `7u8`",
            ],
        );
        check("a.b()?; c = d; let e = f(); return g;", &["no `a.b()?;`", "no `c = d;`"]);
    }

    #[test]
    fn facts_patterns_and_planted_defects_are_not() {
        check("ctx.emit(A { b: true }); if p.has(Defect::C) { d(); } if let 1..=2 = e && f {}", &[]);
    }
}
