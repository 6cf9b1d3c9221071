//! Draws the debugger and turns keys into commands. It uses ratatui's buffers and needs no terminal.

use super::{Debugger, command, show};
use contract::ProcessId;
use ratatui::Frame;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::Line;
use ratatui::widgets::{Block, Clear, Paragraph, Wrap};
use scenario::engine::Phase;

/// Moves made by `N` and `B`.
const FAR: u64 = 100;
/// Lines scrolled per key press.
const PAGE: u16 = 8;
/// The key hints in the bottom line.
const KEYS: &str = "? help  q quit  n next  b back  m fact  r run  g goto  Tab panel  : command";
/// Help for the keys.
const KEY_HELP: [&str; 9] = [
    "n b  Right Left     one move forward, back; N B make 100",
    "m M                 to the next fact, back to the last",
    "r  g                run to the end or a violation; go to an event or a time",
    "Tab 1..7            selects the panel on the right",
    "Up Down             selects the panel's process",
    "PgUp PgDn           scrolls the panel",
    "c p x h f           start a command: crash, power, inject, heal, fork",
    ":                   any command; Enter executes, Esc cancels",
    "q Ctrl-C            leaves",
];

/// The panels on the right.
const PANELS: [&str; 7] = ["state", "disk", "queue", "clocks", "oracles", "faults", "processes"];

/// The debugger and what the user has selected.
pub struct Screen {
    /// The debugger that is drawn.
    pub debugger: Debugger,
    colour: bool,
    panel: usize,
    /// The process shown by the panels state, disk and queue.
    process: usize,
    scroll: u16,
    /// The command being typed.
    prompt: Option<String>,
    /// The output of the last command, or its error.
    message: Vec<String>,
    is_error: bool,
    /// The open page of help, from 1; 0 for none.
    help: usize,
}

impl Screen {
    /// A screen for `debugger`, in colour or not.
    pub fn new(debugger: Debugger, colour: bool) -> Screen {
        let message = Vec::new();
        Screen { debugger, colour, panel: 0, process: 0, scroll: 0, prompt: None, message, is_error: false, help: 0 }
    }

    /// Handles a key press. Returns `false` to leave the debugger.
    pub fn press(&mut self, key: KeyEvent) -> bool {
        if key.code == KeyCode::Char('c') && key.modifiers.contains(KeyModifiers::CONTROL) {
            return false;
        }
        if self.help > 0 {
            self.help = (self.help + 1) % 3;
            return true;
        }
        if self.prompt.is_some() { self.write(key.code) } else { self.command(key.code) }
    }

    /// Handles a key while a command is being typed.
    fn write(&mut self, key: KeyCode) -> bool {
        let Some(prompt) = &mut self.prompt else { return true };
        match key {
            KeyCode::Char(character) => prompt.push(character),
            KeyCode::Backspace => drop(prompt.pop()),
            KeyCode::Esc => self.prompt = None,
            KeyCode::Enter => {
                let line = self.prompt.take().unwrap_or_default();
                return self.execute(&line);
            }
            _ => {}
        }
        true
    }

    fn command(&mut self, key: KeyCode) -> bool {
        let (process, node) = self.names();
        match key {
            KeyCode::Char('n') | KeyCode::Right => return self.execute("next"),
            KeyCode::Char('b') | KeyCode::Left => return self.execute("back"),
            KeyCode::Char('N') => return self.execute(&format!("next {FAR}")),
            KeyCode::Char('B') => return self.execute(&format!("back {FAR}")),
            KeyCode::Char('m') => return self.execute("fact"),
            KeyCode::Char('M') => return self.execute("backfact"),
            KeyCode::Char('r') => return self.execute("run"),
            KeyCode::Char('q') => return false,
            KeyCode::Char('?') => self.help = 1,
            KeyCode::Char('g') => self.prompt = Some("goto ".to_owned()),
            KeyCode::Char(':') => self.prompt = Some(String::new()),
            KeyCode::Char('c') => self.prompt = Some(format!("crash {process} 1s")),
            KeyCode::Char('p') => self.prompt = Some(format!("power {node} 1s")),
            KeyCode::Char('x') => self.prompt = Some(format!("inject partition {node} 1s")),
            KeyCode::Char('h') => self.prompt = Some("heal".to_owned()),
            KeyCode::Char('f') => self.prompt = Some("fork ".to_owned()),
            KeyCode::Char(digit @ '1'..='7') => self.show(digit as usize - '1' as usize),
            KeyCode::Tab => self.show((self.panel + 1) % PANELS.len()),
            KeyCode::BackTab => self.show((self.panel + PANELS.len() - 1) % PANELS.len()),
            KeyCode::Up | KeyCode::Char('k') => self.select(self.process.saturating_sub(1)),
            KeyCode::Down | KeyCode::Char('j') => self.select(self.process + 1),
            KeyCode::PageUp => self.scroll = self.scroll.saturating_sub(PAGE),
            KeyCode::PageDown => self.scroll = self.scroll.saturating_add(PAGE),
            _ => {}
        }
        true
    }

    fn execute(&mut self, line: &str) -> bool {
        let result = self.debugger.execute(line);
        self.is_error = result.is_err();
        match result {
            Ok(answer) => {
                // The headline is already shown at the top.
                let position = show::position(&self.debugger);
                self.message = answer.lines.into_iter().filter(|line| *line != position).collect();
                !answer.quit
            }
            Err(why) => {
                self.message = vec![format!("error: {why}")];
                true
            }
        }
    }

    fn show(&mut self, panel: usize) {
        self.panel = panel;
        self.scroll = 0;
    }

    fn select(&mut self, process: usize) {
        let last = self.debugger.timeline.here.engine.world().plan().processes.len().saturating_sub(1);
        self.process = process.min(last);
        self.scroll = 0;
    }

    /// The names of the selected process and its node.
    fn names(&self) -> (String, String) {
        let plan = self.debugger.timeline.here.engine.world().plan();
        let Some(process) = plan.processes.get(self.process) else { return (String::new(), String::new()) };
        (process.name.clone(), plan.nodes[process.node.0 as usize].name.clone())
    }

    /// Draws as much as fits.
    pub fn draw(&self, frame: &mut Frame<'_>) {
        let rows = [Constraint::Length(1), Constraint::Min(3), Constraint::Length(4), Constraint::Length(1)];
        let [head, body, answer, foot] = Layout::vertical(rows).areas(frame.area());
        let [left, right] = Layout::horizontal([Constraint::Percentage(50), Constraint::Min(20)]).areas(body);
        let strong = Style::new().add_modifier(Modifier::REVERSED);
        let headline = format!(" {}", show::headline(&self.debugger));
        frame.render_widget(Paragraph::new(headline).style(strong), head);
        self.draw_trace(frame, left);
        self.draw_panel(frame, right);
        self.draw_answer(frame, answer);
        let keys = if self.prompt.is_some() { "Enter executes  Esc cancels" } else { KEYS };
        frame.render_widget(Paragraph::new(keys).style(Style::new().add_modifier(Modifier::DIM)), foot);
        if self.help > 0 {
            draw_help(frame, self.help);
        }
    }

    fn draw_trace(&self, frame: &mut Frame<'_>, area: Rect) {
        let height = usize::from(area.height.saturating_sub(2));
        let events = self.debugger.timeline.here.engine.world().last_events_in_brief(height);
        let last = events.len().saturating_sub(1);
        let line = |(nth, event): (usize, &kernel::TraceLine)| {
            let line = Line::raw(show::event(event)).style(self.tone(event.what));
            if nth == last { line.style(Style::new().add_modifier(Modifier::BOLD)) } else { line }
        };
        let lines: Vec<Line<'_>> = events.iter().enumerate().map(line).collect();
        frame.render_widget(Paragraph::new(lines).block(Block::bordered().title(" events ")), area);
    }

    fn draw_panel(&self, frame: &mut Frame<'_>, area: Rect) {
        let (process, node) = self.names();
        let panel = PANELS[self.panel];
        let mut about = match panel {
            "state" | "queue" => process,
            "disk" => node,
            _ => String::new(),
        };
        let lines = show::look(&self.debugger, &[panel, &about]).ok().flatten().unwrap_or_default();
        if panel == "state" {
            let standing = self.debugger.timeline.here.engine.world().standing(ProcessId(self.process as u32));
            about += &format!(" ({standing})");
        }
        let most = (lines.len() as u16).saturating_sub(1);
        let title = format!(" {} {panel} {about} ", self.panel + 1);
        let lines: Vec<Line<'_>> = lines.into_iter().map(Line::raw).collect();
        let text = Paragraph::new(lines).wrap(Wrap { trim: false }).scroll((self.scroll.min(most), 0));
        frame.render_widget(text.block(Block::bordered().title(title)), area);
    }

    /// Draws the command being typed, or the output of the last one.
    fn draw_answer(&self, frame: &mut Frame<'_>, area: Rect) {
        if let Some(prompt) = &self.prompt {
            frame.render_widget(Paragraph::new(format!(": {prompt}")), area);
            // Put the cursor after the text, but inside the area.
            let column = (prompt.chars().count() as u16).saturating_add(2).min(area.width.saturating_sub(1));
            frame.set_cursor_position((area.x + column, area.y));
            return;
        }
        let lines: Vec<Line<'_>> = self.message.iter().map(|line| Line::raw(line.trim_start())).collect();
        let over = matches!(self.debugger.timeline.here.engine.phase(), Phase::Over(_));
        let style = if over || self.is_error { self.paint(Color::Yellow) } else { Style::new() };
        frame.render_widget(Paragraph::new(lines).wrap(Wrap { trim: true }).style(style), area);
    }

    fn tone(&self, what: &str) -> Style {
        match what {
            "crash" | "halt" | "drop" | "refuse" => self.paint(Color::Red),
            "strike" | "relief" => self.paint(Color::Yellow),
            "boot" => self.paint(Color::Green),
            _ => Style::new(),
        }
    }

    fn paint(&self, colour: Color) -> Style {
        if self.colour { Style::new().fg(colour) } else { Style::new() }
    }
}

/// Draws one page of help: first the keys, then the commands, which fill all lines of a 24-line terminal.
fn draw_help(frame: &mut Frame<'_>, page: usize) {
    let area = frame.area();
    frame.render_widget(Clear, area);
    if page > 1 {
        let lines: Vec<Line<'_>> = command::help().into_iter().map(Line::raw).collect();
        return frame.render_widget(Paragraph::new(lines), area);
    }
    let lines: Vec<Line<'_>> = KEY_HELP.iter().map(|line| Line::raw(*line)).collect();
    let block = Block::bordered().title(" help: any key shows the commands ");
    frame.render_widget(Paragraph::new(lines).block(block), area);
}
