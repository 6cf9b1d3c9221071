//! Inserts a counter at each function and branch of a file.

use crate::cover::source::{self, Insertions, Source, excerpt, line};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use syn::{BinOp, Block, Expr, Stmt};

/// What a probe counts. Reports list the kinds in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// One outcome of a comparison with a constant or a limit.
    Limit,
    /// A branch that handles or returns an error.
    Error,
    /// Any other branch.
    Branch,
    /// The early return of a `?`.
    Exit,
    /// The start of a function.
    Function,
    /// The body of a loop or closure, or the code after an early return.
    Block,
}

impl Kind {
    /// Whether it counts as a branch.
    pub fn is_branch(self) -> bool {
        self < Kind::Function
    }
}

/// A counter in the code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Probe {
    /// The kind of code that it counts.
    pub kind: Kind,
    /// Its line.
    pub line: u32,
    /// The function's name, or the branch in words.
    pub what: String,
    /// The probe in this file that runs before it can; `None` for a function.
    pub within: Option<usize>,
    /// How often it ran.
    pub count: u64,
}

/// A file with counters.
pub struct Probed {
    /// The instrumented text.
    pub text: String,
    /// The probes, in the order of their numbers.
    pub probes: Vec<Probe>,
    /// For each line with code, the probe that counts it.
    pub lines: BTreeMap<u32, usize>,
}

/// Instruments a file, whose probes are numbered from `first` on.
///
/// # Errors
/// If it is not Rust; the message begins with the line.
pub fn insert(text: &str, first: usize) -> Result<Probed, String> {
    instrument(text, first).map_err(|error| format!("{}: {error}", error.span().start().line))
}

pub(crate) fn instrument(text: &str, first: usize) -> syn::Result<Probed> {
    let source = Source::parse(text)?;
    let (insertions, probes, lines) = Default::default();
    let mut walk = Walk { source: &source, first, insertions, probes, lines, current: None, exits: 0 };
    walk.visit_file(&source.syntax);
    Ok(Probed { text: walk.insertions.apply(text), probes: walk.probes, lines: walk.lines })
}

struct Walk<'s> {
    source: &'s Source<'s>,
    first: usize,
    insertions: Insertions,
    probes: Vec<Probe>,
    lines: BTreeMap<u32, usize>,
    /// The probe that counts the code that is being visited.
    current: Option<usize>,
    /// How many ways to leave a block early were visited.
    exits: usize,
}

impl Walk<'_> {
    /// Adds a probe, and returns its number in the program.
    fn add(&mut self, kind: Kind, line: u32, what: String) -> usize {
        let within = self.current.filter(|_| kind != Kind::Function);
        self.probes.push(Probe { kind, line, what, within, count: 0 });
        self.first + self.probes.len() - 1
    }

    /// Adds a probe that counts the code from here on.
    fn enter(&mut self, at: usize, kind: Kind, line: u32, what: String) {
        let number = self.add(kind, line, what);
        self.insertions.add(at, format!("::stormproof_probe::hit({number}); "));
        self.current = Some(number - self.first);
    }

    fn note_line(&mut self, code: &impl Spanned) {
        if let Some(probe) = self.current {
            self.lines.entry(line(code)).or_insert(probe);
        }
    }

    fn block(&mut self, block: &Block, kind: Kind, line: u32, what: String) {
        if source::block_only_panics(block) {
            return;
        }
        let outer = self.current;
        let end = self.source.bytes(&block.brace_token.span.close()).start;
        self.enter(block.stmts.first().map_or(end, |first| self.source.bytes(first).start), kind, line, what);
        self.visit_block(block);
        self.current = outer;
    }

    /// The body of a match arm or closure, or an `else`.
    fn body(&mut self, body: &Expr, kind: Kind, line: u32, what: String) {
        match body {
            Expr::Block(it) => self.block(&it.block, kind, line, what),
            _ if source::only_panics(body) => {}
            _ => {
                let outer = self.current;
                let bytes = self.source.bytes(body);
                self.insertions.add(bytes.start, "{ ");
                self.enter(bytes.start, kind, line, what);
                self.note_line(body);
                self.visit_expr(body);
                self.insertions.add(bytes.end, " }");
                self.current = outer;
            }
        }
    }

    fn function(&mut self, name: &syn::Ident, body: &Block) {
        let exits = self.exits;
        self.block(body, Kind::Function, line(name), name.to_string());
        self.exits = exits;
    }

    /// The kind of a branch, from the pattern or condition that leads there and from its code.
    fn kind(&self, head: &str, condition: Option<&Expr>, code: &str) -> Kind {
        let code = code.trim_matches(['{', '}', ' ', '\n', '\r', '\t']);
        let last = code.lines().next_back().unwrap_or_default().trim_start();
        let fails = [code, last].iter().any(|it| it.trim_prefix("return ").starts_with("Err("));
        if condition.is_some_and(|it| self.compares_limit(it)) {
            Kind::Limit
        } else if fails || head.contains("Err(") {
            Kind::Error
        } else {
            Kind::Branch
        }
    }

    fn compares_limit(&self, condition: &Expr) -> bool {
        let is_limit = |word: &str| {
            let is_constant = word.len() > 2 && word.starts_with(char::is_uppercase) && word == word.to_uppercase();
            is_constant
                || word.split('_').any(|part| ["max", "most", "limit", "limits", "capacity", "config"].contains(&part))
        };
        let names_limit =
            || self.source.text(condition).split(|c: char| !c.is_alphanumeric() && c != '_').any(is_limit);
        match condition {
            Expr::Binary(it) => match it.op {
                BinOp::And(_) | BinOp::Or(_) => self.compares_limit(&it.left) || self.compares_limit(&it.right),
                BinOp::Lt(_) | BinOp::Le(_) | BinOp::Gt(_) | BinOp::Ge(_) => names_limit(),
                _ => false,
            },
            Expr::Paren(it) => self.compares_limit(&it.expr),
            _ => false,
        }
    }

    fn conditional(&mut self, branch: &syn::ExprIf) {
        if self.source.is_planted(&branch.cond) {
            if let Some((_, otherwise)) = &branch.else_branch {
                self.visit_expr(otherwise);
            }
            return;
        }
        self.visit_expr(&branch.cond);
        let head = excerpt(self.source.text(&branch.cond));
        let at = line(&branch.if_token);
        let kind = self.kind(&head, Some(&branch.cond), self.source.text(&branch.then_branch));
        self.block(&branch.then_branch, kind, at, format!("if {head}"));
        let what = format!("else of `if {head}`");
        match &branch.else_branch {
            Some((_, otherwise)) if matches!(**otherwise, Expr::If(_)) => self.visit_expr(otherwise),
            Some((_, otherwise)) => {
                let pattern = if head.starts_with("let Ok(") { "Err(" } else { "" };
                self.body(otherwise, self.kind(pattern, Some(&branch.cond), self.source.text(otherwise)), at, what);
            }
            None => {
                let number = self.add(self.kind("", Some(&branch.cond), ""), at, what);
                let end = self.source.bytes(&branch.then_branch).end;
                self.insertions.add(end, format!(" else {{ ::stormproof_probe::hit({number}); }}"));
            }
        }
    }

    fn question_mark(&mut self, tried: &syn::ExprTry) {
        let bytes = self.source.bytes(&tried.expr);
        self.insertions.add(bytes.start, "::stormproof_probe::tried(");
        self.visit_expr(&tried.expr);
        let what = format!("{}?", excerpt(self.source.text(&tried.expr)));
        let number = self.add(Kind::Exit, line(&tried.question_token), what);
        self.insertions.add(bytes.end, format!(", {number})"));
        self.exits += 1;
    }
}

impl Visit<'_> for Walk<'_> {
    source::visit_system_functions!();

    fn visit_block(&mut self, block: &Block) {
        let outer = self.current;
        let mut exits = self.exits;
        for statement in &block.stmts {
            let text = self.source.text(statement);
            if matches!(statement, Stmt::Item(_)) {
                self.visit_stmt(statement);
            } else if !text.starts_with("#[cfg(") {
                if std::mem::replace(&mut exits, self.exits) < self.exits {
                    self.enter(self.source.bytes(statement).start, Kind::Block, line(statement), excerpt(text));
                }
                self.note_line(statement);
                self.visit_stmt(statement);
            }
        }
        self.current = outer;
    }

    fn visit_local(&mut self, local: &syn::Local) {
        let Some(init) = &local.init else { return };
        self.visit_expr(&init.expr);
        if let Some((keyword, otherwise)) = &init.diverge {
            let pattern = excerpt(self.source.text(&local.pat));
            let head = if pattern.starts_with("Ok(") { "Err(" } else { "" };
            let kind = self.kind(head, None, self.source.text(otherwise));
            self.body(otherwise, kind, line(keyword), format!("else of `let {pattern}`"));
        }
    }

    fn visit_arm(&mut self, arm: &syn::Arm) {
        let guard = source::guard(&arm.pat);
        if source::is_conditional(&arm.attrs) || guard.is_some_and(|it| self.source.is_planted(it)) {
            return;
        }
        if let Some(guard) = guard {
            self.visit_expr(guard);
        }
        let head = self.source.slice(self.source.bytes(&arm.pat).start..self.source.bytes(&arm.fat_arrow_token).end);
        self.body(&arm.body, self.kind(head, guard, self.source.text(&arm.body)), line(&arm.pat), excerpt(head));
    }

    fn visit_expr(&mut self, code: &Expr) {
        let what = || excerpt(self.source.text(code));
        match code {
            Expr::If(it) => self.conditional(it),
            Expr::Try(it) => self.question_mark(it),
            Expr::Closure(it) => {
                let exits = self.exits;
                self.body(&it.body, Kind::Block, line(code), what());
                self.exits = exits;
            }
            Expr::ForLoop(syn::ExprForLoop { expr: head, body, .. })
            | Expr::While(syn::ExprWhile { cond: head, body, .. }) => {
                let what = what();
                self.visit_expr(head);
                self.block(body, Kind::Block, line(code), what);
            }
            Expr::Return(_) | Expr::Break(_) | Expr::Continue(_) | Expr::Await(_) => {
                visit::visit_expr(self, code);
                self.exits += 1;
            }
            // A constant cannot call a function.
            Expr::Const(_) => {}
            Expr::Repeat(it) => self.visit_expr(&it.expr),
            _ => visit::visit_expr(self, code),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn check(text: &str, expected: &str) {
        let short = insert(text, 0).unwrap().text.replace("::stormproof_probe::", "");
        assert_eq!(short, expected);
    }

    #[test]
    fn each_branch_gets_a_counter() {
        check("fn a() { if b { c() } }", "fn a() { hit(0); if b { hit(1); c() } else { hit(2); } }");
        check(
            "fn a() { if b {} else if c {} else {} }",
            "fn a() { hit(0); if b {hit(1); } else if c {hit(2); } else {hit(3); } }",
        );
        check(
            "fn a() { match b { 1 => c()?, _ => panic!() } }",
            "fn a() { hit(0); match b { 1 => { hit(1); tried(c(), 2)? }, _ => panic!() } }",
        );
        check("fn a() { b()?.c()?; d() }", "fn a() { hit(0); tried(tried(b(), 1)?.c(), 2)?; hit(3); d() }");
        check("fn a() { b(|| c?); d() }", "fn a() { hit(0); b(|| { hit(1); tried(c, 2)? }); d() }");
        check(
            "\u{feff}fn é() { let B = c else { return }; }",
            "\u{feff}fn é() { hit(0); let B = c else { hit(1); return }; }",
        );
    }

    #[test]
    fn constants_tests_oracles_and_planted_defects_get_none() {
        for text in [
            "const fn a() { if b {} } const C: u8 = if d { 1 } else { 2 }; enum E { F = if g { 1 } else { 2 } }",
            "#[test] fn a() {} #[cfg(test)] mod b { fn c() {} } impl x::Oracle for D { fn e() {} }",
        ] {
            check(text, text);
        }
        check("fn a() { if p.has(Defect::B) { c() } }", "fn a() { hit(0); if p.has(Defect::B) { c() } }");
        check("fn a() { [0; if b { 1 } else { 2 }] }", "fn a() { hit(0); [0; if b { 1 } else { 2 }] }");
    }

    #[test]
    fn limits_and_errors_are_told_apart_and_lines_belong_to_their_branch() {
        let text = "fn a() {\n if n > QUEUE_MAX {\n  return;\n }\n match b {\n  Err(_) => c(),\n  _ => d(),\n }\n}";
        let Probed { probes, lines, .. } = insert(text, 40).unwrap();
        let kinds: Vec<Kind> = probes.iter().map(|probe| probe.kind).collect();
        assert_eq!(kinds, [Kind::Function, Kind::Limit, Kind::Limit, Kind::Block, Kind::Error, Kind::Branch]);
        assert_eq!(lines, [(2, 0), (3, 1), (5, 3), (6, 4), (7, 5)].into());
        assert_eq!(probes[4].within, Some(3));
        assert!(insert("\nfn a(", 0).is_err_and(|why| why.starts_with("2: ")));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn what_was_rust_stays_rust_with_the_same_lines(
            body in r"( ?(a\(\)\?;|if é \{ b\? \}|match c \{ _ => \|\| d \}|\n|return;|let E = f else \{ g \};|\{|\})){0,8}"
        ) {
            let text = format!("fn a() {{ {body} }}");
            if let Ok(probed) = insert(&text, 0) {
                prop_assert!(syn::parse_file(&probed.text).is_ok(), "{}", probed.text);
                prop_assert_eq!(probed.text.lines().count(), text.lines().count());
            }
        }
    }
}
