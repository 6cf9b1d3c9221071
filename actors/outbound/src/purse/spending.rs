//! What has been spent, and how much of it each budget counts.
//!
//! Spending is booked by day, destination, sender and purpose, whether a budget covers it or not. A budget is a view of
//! it: the spending of its period that it covers now, or that was charged to it. So no change of a policy resets a budget.
//!
//! Up to 0.1.2, the purse had only a balance for each budget and period. These balances count for the budget of that name.

use super::calendar::{Calendar, EARLIER};
use crate::cost::{Account, Amount};
use crate::coverage::{Coverage, Origin, Rule, Scope, name_hash};
use contract::Wall;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The lines of a page that name their sender and purpose. Clients may choose those names. As many more name only their
/// sender, and then only their purpose, so that a flood of one kind of name does not hide the other.
const LINES_MAX: usize = 2_000;
/// The most earlier names that a budget remembers.
const FORMER_NAMES_MAX: usize = 16;

/// Requests that every budget treats alike.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Line {
    origin: Origin,
    /// The hashes of the names of the budgets that they were charged to.
    budgets: Vec<u64>,
}

/// Where a transmission is booked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Booking {
    pub at: Wall,
    page: u32,
    line: Line,
}

/// A budget, as the latest request for it has described it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Budget {
    rule: Rule,
    limit: Amount,
    /// The budgets whose place it has taken.
    former_names: BTreeSet<String>,
    /// Whether a request that it covers has since come without it.
    is_retired: bool,
}

/// Replaces one value of [`Spending`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Change {
    Calendar(Calendar),
    Budget(String, Budget),
    Line(u32, Line, Amount),
    /// See [`Spending::unnamed`].
    Unnamed(String, BTreeMap<u32, Amount>),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Spending {
    calendar: Calendar,
    /// What is spent or reserved, by page.
    pages: BTreeMap<u32, BTreeMap<Line, Amount>>,
    budgets: BTreeMap<String, Budget>,
    /// What boundaries up to 0.1.2 have spent or reserved, by account.
    pub balances: BTreeMap<String, (Account, Amount)>,
    /// For each budget and page, what was spent without a sender or a purpose before the budget had its scope. It may
    /// belong to the budget, and so counts. Later such spending says to which budgets it was charged.
    unnamed: BTreeMap<String, BTreeMap<u32, Amount>>,
    /// A cache by budget, so that a request need not add up the lines.
    totals: BTreeMap<String, Total>,
}

/// The sum of the lines that a budget counts.
#[derive(Clone, Debug)]
struct Total {
    /// `None` for all pages.
    pages: Option<BTreeSet<u32>>,
    scope: Scope,
    names: Vec<u64>,
    amount: Amount,
}

impl Total {
    fn counts(&self, page: u32, line: &Line) -> bool {
        self.pages.as_ref().is_none_or(|pages| pages.contains(&page))
            && (self.scope.covers(line.origin) || line.budgets.iter().any(|name| self.names.contains(name)))
    }
}

impl Spending {
    /// What a request shows to have changed: the date, or the policy.
    pub fn news(&self, accounts: &[Account], coverage: &Coverage) -> Vec<Change> {
        let mut changes = Vec::from_iter(self.calendar.turned_to(coverage.at).map(Change::Calendar));
        let absent = || self.budgets.iter().filter(|(name, _)| accounts.iter().all(|it| it.budget() != *name));
        for (account, rule) in accounts.iter().zip(&coverage.rules) {
            let known = self.budgets.get(account.budget());
            let mut former_names = known.map_or_default(|known| known.former_names.clone());
            if known.is_none_or(|known| known.is_retired) {
                // A budget with the same scope would apply to this request too, so it has been renamed.
                let renamed = absent().filter(|(_, other)| other.rule.scope == rule.scope);
                let names = renamed.flat_map(|(name, other)| other.former_names.iter().chain([name]));
                let names: BTreeSet<_> = names.filter(|name| *name != account.budget()).cloned().collect();
                former_names.extend(names.into_iter().take(FORMER_NAMES_MAX.saturating_sub(former_names.len())));
            }
            let budget = Budget { rule: rule.clone(), limit: account.limit, former_names, is_retired: false };
            if known.is_none_or(|known| known.is_retired || known.rule.scope != rule.scope) {
                let unnamed = self.unnamed_spending(account.budget(), &budget);
                if !unnamed.is_empty() || self.unnamed.contains_key(account.budget()) {
                    changes.push(Change::Unnamed(account.budget().to_owned(), unnamed));
                }
            }
            if known != Some(&budget) {
                changes.push(Change::Budget(account.budget().to_owned(), budget));
            }
        }
        for (name, budget) in absent().filter(|(_, it)| !it.is_retired && it.rule.scope.covers(coverage.origin)) {
            changes.push(Change::Budget(name.clone(), Budget { is_retired: true, ..budget.clone() }));
        }
        changes
    }

    /// The spending that a budget does not count by its lines, but might if they had their names.
    fn unnamed_spending(&self, name: &str, budget: &Budget) -> BTreeMap<u32, Amount> {
        let total = Total { pages: None, ..self.add_up(name, budget) };
        let mut sums = BTreeMap::<u32, Amount>::new();
        for (page, lines) in &self.pages {
            for (_, amount) in
                lines.iter().filter(|(it, _)| total.scope.may_cover(it.origin) && !total.counts(*page, it))
            {
                sums.entry(*page).and_modify(|sum| *sum = *sum + *amount).or_insert(*amount);
            }
        }
        sums
    }

    pub fn knows(&self, accounts: &[Account]) -> bool {
        accounts.iter().all(|account| self.budgets.contains_key(account.budget()))
    }

    pub fn cache_totals(&mut self, accounts: &[Account]) {
        for name in accounts.iter().map(Account::budget) {
            if let Some(budget) = self.budgets.get(name).filter(|_| !self.totals.contains_key(name)) {
                self.totals.insert(name.to_owned(), self.add_up(name, budget));
            }
        }
    }

    /// What is spent or reserved in the current period of an account's budget.
    pub fn spent(&self, account: &Account) -> Amount {
        let name = account.budget();
        let counted = self.budgets.get(name).map(|budget| self.counted(name, budget));
        counted.unwrap_or_default().greatest(self.balance(account))
    }

    /// What boundaries up to 0.1.2 have put into this very account.
    pub fn balance(&self, account: &Account) -> Amount {
        self.balances.get(&account.name).map_or_default(|(_, spent)| *spent)
    }

    fn counted(&self, name: &str, budget: &Budget) -> Amount {
        let booked = self.totals.get(name).map_or_else(|| self.add_up(name, budget).amount, |total| total.amount);
        let names = budget.former_names.iter().map(String::as_str).chain([name]);
        // A request was charged to each of its budgets, so their balances overlap.
        let balances = names.map(|name| {
            // The name of a month's account begins the names of its days.
            let period = self.calendar.account_name(name, budget.rule.period);
            let within = self.balances.range(period.clone()..).take_while(|(account, _)| account.starts_with(&period));
            let own = within.map(|(_, balance)| balance).filter(|(account, _)| account.budget() == name);
            own.fold(Amount::default(), |sum, (_, spent)| sum + *spent)
        });
        booked + balances.fold(Amount::default(), Amount::greatest)
    }

    fn add_up(&self, name: &str, budget: &Budget) -> Total {
        let mut total = Total {
            pages: budget.rule.period.map(|period| self.calendar.pages_of(period)),
            scope: budget.rule.scope.clone(),
            names: budget.former_names.iter().map(String::as_str).chain([name]).map(name_hash).collect(),
            amount: Amount::default(),
        };
        for (page, amount) in self.unnamed.get(name).into_iter().flatten() {
            if total.pages.as_ref().is_none_or(|pages| pages.contains(page)) {
                total.amount = total.amount + *amount;
            }
        }
        for (page, lines) in &self.pages {
            for (line, amount) in lines {
                if total.counts(*page, line) {
                    total.amount = total.amount + *amount;
                }
            }
        }
        total
    }

    /// The latest account of each budget that is in use.
    pub fn accounts(&self) -> Vec<(Account, Amount)> {
        // Periods sort by date, so the latest one of each budget remains.
        let mut all: BTreeMap<_, _> = self.balances.values().map(|it| (it.0.budget(), it.clone())).collect();
        for name in self.budgets.iter().flat_map(|(name, budget)| budget.former_names.iter().chain([name])) {
            all.remove(name.as_str());
        }
        for (name, budget) in self.budgets.iter().filter(|(_, budget)| !budget.is_retired) {
            let account = Account { name: self.calendar.account_name(name, budget.rule.period), limit: budget.limit };
            all.insert(name, (account, self.counted(name, budget)));
        }
        all.into_values().collect()
    }

    /// The place for a request that is granted now.
    pub fn booking(&self, accounts: &[Account], coverage: &Coverage) -> Booking {
        let budgets = accounts.iter().map(|account| name_hash(account.budget())).collect();
        Booking { at: coverage.at, page: self.calendar.current_page(), line: Line { origin: coverage.origin, budgets } }
    }

    /// Replaces the amount `before` of a booking.
    pub fn rebook(&self, booking: &Booking, before: Amount, after: Amount) -> Change {
        let page = self.calendar.find(booking.page);
        let (line, sum) = self.place(page, booking.line.clone());
        Change::Line(page, line, sum - before + after)
    }

    /// The line that takes the spending of `line`, and its sum. A page never loses a line, so the choice is stable.
    fn place(&self, page: u32, mut line: Line) -> (Line, Amount) {
        let lines = self.pages.get(&page);
        let Origin { sender, purpose, .. } = line.origin;
        for (steps, names) in (1..).zip([(sender, None), (None, purpose), (None, None)]) {
            if lines.is_none_or(|lines| lines.len() < steps * LINES_MAX || lines.contains_key(&line)) {
                break;
            }
            (line.origin.sender, line.origin.purpose) = names;
        }
        let sum = lines.and_then(|lines| lines.get(&line)).copied();
        (line, sum.unwrap_or_default())
    }

    pub fn apply(&mut self, change: Change) {
        match change {
            Change::Calendar(calendar) => {
                self.calendar = calendar;
                self.totals.clear();
                let dropped = self.pages.extract_if(.., |page, _| self.calendar.find(*page) != *page);
                for (line, amount) in dropped.flat_map(|(_, lines)| lines).collect::<Vec<_>>() {
                    let (line, sum) = self.place(EARLIER, line);
                    self.pages.entry(EARLIER).or_default().insert(line, sum + amount);
                }
            }
            Change::Budget(name, budget) => {
                self.totals.remove(&name);
                self.budgets.insert(name, budget);
            }
            Change::Unnamed(name, amounts) => {
                self.totals.remove(&name);
                self.unnamed.insert(name, amounts);
            }
            Change::Line(page, line, amount) => {
                let before = self.pages.entry(page).or_default().insert(line.clone(), amount).unwrap_or_default();
                for total in self.totals.values_mut().filter(|total| total.counts(page, &line)) {
                    total.amount = total.amount - before + amount;
                }
            }
        }
    }

    /// The number of values, including the balances.
    pub fn values(&self) -> usize {
        self.balances.len()
            + self.budgets.len()
            + self.unnamed.len()
            + self.pages.values().map(BTreeMap::len).sum::<usize>()
    }

    /// The changes that give an empty [`Spending`] the values of this one, apart from the balances.
    pub fn copy(&self) -> impl Iterator<Item = Change> {
        let budgets = self.budgets.iter().map(|(name, budget)| Change::Budget(name.clone(), budget.clone()));
        let lines = self.pages.iter().flat_map(|(page, lines)| {
            lines.iter().map(move |(line, amount)| Change::Line(*page, line.clone(), *amount))
        });
        let unnamed = self.unnamed.iter().map(|(name, amounts)| Change::Unnamed(name.clone(), amounts.clone()));
        [Change::Calendar(self.calendar.clone())].into_iter().chain(budgets).chain(unnamed).chain(lines)
    }
}
