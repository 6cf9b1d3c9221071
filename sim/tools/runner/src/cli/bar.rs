//! Two lines at the bottom of a terminal that keep moving while a command works, however long one run takes.

use crate::console::Console;
use std::time::Duration;

/// What to show: a line that is renewed several times a second, given the time since the start.
pub type Line = Box<dyn Fn(Duration) -> String + Send + Sync>;

/// The lines are cleared when this is dropped.
pub struct Bar(#[cfg(feature = "terminal")] indicatif::ProgressBar);

#[cfg(feature = "terminal")]
impl Bar {
    /// `None` unless the error output is a terminal that can move its cursor.
    pub fn show(console: &Console<'_>, line: Line) -> Option<Bar> {
        use indicatif::{ProgressBar, ProgressDrawTarget, ProgressState, ProgressStyle};
        const REDRAW: Duration = Duration::from_millis(200);
        let target = Some(ProgressDrawTarget::stderr_with_hz(10)).filter(|it| console.live && !it.is_hidden())?;
        let line = std::sync::Arc::new(line);
        let draw = move |state: &ProgressState, out: &mut dyn std::fmt::Write| {
            let _ = out.write_str(&line(state.elapsed()));
        };
        let style = ProgressStyle::with_template("{line}\n{wide_msg}").ok()?.with_key("line", draw);
        let bar = ProgressBar::with_draw_target(None, target).with_style(style);
        let weak = bar.downgrade();
        // Unlike indicatif's own ticker, this does not panic if the machine refuses a thread.
        scenario::parallel::in_background(move || {
            while weak.upgrade().map(|bar| bar.tick()).is_some() {
                std::thread::sleep(REDRAW);
            }
        });
        Some(Bar(bar))
    }

    /// Sets the second line, which is cut to the terminal's width.
    pub fn remark(&self, text: String) {
        self.0.set_message(text);
    }

    /// Lets `print` write above the bar.
    pub fn above<T>(&self, print: impl FnOnce() -> T) -> T {
        self.0.suspend(print)
    }
}

impl Drop for Bar {
    fn drop(&mut self) {
        #[cfg(feature = "terminal")]
        self.0.finish_and_clear();
    }
}

#[cfg(not(feature = "terminal"))]
impl Bar {
    pub fn show(_: &Console<'_>, _: Line) -> Option<Bar> {
        None
    }

    pub fn remark(&self, _: String) {}

    pub fn above<T>(&self, print: impl FnOnce() -> T) -> T {
        print()
    }
}

/// A time as `m:ss` or `h:mm:ss`.
pub fn clock(time: Duration) -> String {
    let (minutes, seconds) = (time.as_secs() / 60, time.as_secs() % 60);
    if minutes < 60 {
        format!("{minutes}:{seconds:02}")
    } else {
        format!("{}:{:02}:{seconds:02}", minutes / 60, minutes % 60)
    }
}
