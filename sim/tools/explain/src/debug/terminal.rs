//! Runs the debugger on a real terminal, which is restored at the end, even after a panic.

use super::screen::Screen;
use ratatui::Terminal;
use ratatui::backend::CrosstermBackend;
use ratatui::crossterm::event::{self, Event, KeyEventKind};
use ratatui::crossterm::execute;
use ratatui::crossterm::terminal::{EnterAlternateScreen, enable_raw_mode};
use scenario::panics;
use std::io::{self, stdout};

/// Draws and handles keys until the user leaves.
pub fn run(screen: &mut Screen) -> io::Result<()> {
    restore_on_panic();
    let result = walk(screen);
    ratatui::try_restore()?;
    result
}

fn walk(screen: &mut Screen) -> io::Result<()> {
    enable_raw_mode()?;
    execute!(stdout(), EnterAlternateScreen)?;
    let mut terminal = Terminal::new(CrosstermBackend::new(stdout()))?;
    loop {
        terminal.draw(|frame| screen.draw(frame))?;
        if let Event::Key(key) = event::read()?
            && key.kind != KeyEventKind::Release
            && !screen.press(key)
        {
            return Ok(());
        }
    }
}

/// Restores the terminal before the message of a panic is printed. An actor's panic is caught as a finding and leaves
/// the terminal alone.
fn restore_on_panic() {
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        if !panics::is_watched() {
            ratatui::restore();
        }
        usual(info);
    }));
}
