//! Dates spending by clocks that may be wrong.
//!
//! Spending is booked on *pages*, normally one for each day. When the date steps back, the purse cannot tell whether the
//! old or the new one is right. So the pages in between count on both dates, and spending continues on the latest of them.
//! Neither the step nor its correction renews a budget, and the next day does.

use crate::coverage::{Period, account_name};
use contract::Wall;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The page of spending that is older than all others. Only budgets that are never renewed count it.
pub(super) const EARLIER: u32 = 0;
/// Enough for a month, and for as many wrong dates.
const PAGES_MAX: usize = 64;
/// The most dates of one page.
const DATES_MAX: usize = 8;
const DAY_NANOS: i64 = 86_400_000_000_000;
/// A request from up to an hour before midnight may arrive after it, without turning the date back.
const SKEW_NANOS: i64 = DAY_NANOS / 24;

/// Dates are days since 1970.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Calendar {
    today: i64,
    /// The dates on which each page counts.
    pages: BTreeMap<u32, BTreeSet<i64>>,
}

impl Calendar {
    /// The calendar after a request of this time; `None` if it stays as it is.
    pub fn turned_to(&self, at: Wall) -> Option<Calendar> {
        let [date, latest] = [0, SKEW_NANOS].map(|skew| at.0.saturating_add(skew).div_euclid(DAY_NANOS));
        if (date..=latest).contains(&self.today) && !self.pages.is_empty() {
            return None;
        }
        let mut turned = Calendar { today: date, pages: self.pages.clone() };
        for dates in turned.pages.values_mut() {
            if dates.iter().any(|known| date < *known && *known <= self.today) && !dates.contains(&date) {
                if dates.len() == DATES_MAX {
                    dates.pop_first();
                }
                dates.insert(date);
            }
        }
        if turned.current_page() == EARLIER {
            let last = turned.pages.keys().next_back().copied().unwrap_or(EARLIER);
            turned.pages.insert(last + 1, [date].into());
            if turned.pages.len() > PAGES_MAX {
                turned.pages.pop_first();
            }
        }
        Some(turned)
    }

    /// The page for new spending.
    pub fn current_page(&self) -> u32 {
        self.pages.iter().rfind(|(_, dates)| dates.contains(&self.today)).map_or(EARLIER, |(page, _)| *page)
    }

    /// The page that now has the spending of this one.
    pub fn find(&self, page: u32) -> u32 {
        if self.pages.contains_key(&page) { page } else { EARLIER }
    }

    /// The pages that count in the current day or month.
    pub fn pages_of(&self, period: Period) -> BTreeSet<u32> {
        let name = |date| account_name("", Some(period), midnight(date));
        let current = name(self.today);
        let pages = self.pages.iter().filter(|(_, dates)| dates.iter().any(|date| name(*date) == current));
        pages.map(|(page, _)| *page).collect()
    }

    /// The name of a budget's current account.
    pub fn account_name(&self, budget: &str, period: Option<Period>) -> String {
        account_name(budget, period, midnight(self.today))
    }
}

fn midnight(date: i64) -> Wall {
    Wall(date.saturating_mul(DAY_NANOS))
}
