//! Opens a page in headless Chromium, and runs a script in it. The tests of `hosted` include this file too.

#![allow(clippy::disallowed_methods, reason = "tests start a browser")]

use serde_json::Value;
use std::fs;
use std::process::Command;

/// The width of a desktop's window.
pub const WIDE: u32 = 1600;

/// What a script may use. Its answer is left in an element whose text is not escaped.
const FRAME: &str = r##"<script>
(async () => {
  const all = (selector) => [...document.querySelectorAll(selector)];
  const texts = (selector) => all(selector).map((it) => it.textContent);
  const settle = () => new Promise((done) => setTimeout(done, 200));
  const click = (name) => settle(all("button").find((it) => it.textContent.startsWith(name)).click());
  const type = (text) => settle(Object.assign(all("#search")[0], { value: text }).dispatchEvent(new Event("input")));
  const answer = JSON.stringify(await (async () => { SCRIPT })()).replaceAll("<", "\\u003c");
  document.body.append(Object.assign(document.createElement("script"), { type: "text/answer", textContent: answer }));
})();
</script></body>"##;

/// The name of an installed Chromium.
pub struct Browser(&'static str);

impl Browser {
    /// Reports a skip if there is none.
    pub fn find() -> Option<Browser> {
        let starts = |name: &&str| Command::new(name).arg("--version").output().is_ok_and(|it| it.status.success());
        let found = ["chromium", "chromium-browser", "google-chrome"].into_iter().find(starts);
        if found.is_none() {
            skip::because("no chromium, chromium-browser or google-chrome is in the path; run `make tools`");
        }
        found.map(Browser)
    }

    /// What `script`, the body of an async function, returns on the page. Requires a silent console, and leaves a
    /// screenshot in `PAGE.png`.
    pub fn ask(&self, page: &str, view: &str, width: u32, script: &str) -> Value {
        let (copy, picture) = (format!("{page}.asked.html"), format!("{page}.png"));
        fs::write(&copy, fs::read_to_string(page).unwrap().replace("</body>", &FRAME.replace("SCRIPT", script)))
            .unwrap();
        // A page that freezes runs into this limit.
        let mut command = Command::new("timeout");
        command.args([
            "--signal=KILL",
            "120",
            self.0,
            "--headless",
            "--disable-gpu",
            "--disable-quic",
            "--no-first-run",
        ]);
        command.args(["--disable-background-networking", "--disable-component-update", "--disable-sync"]);
        command.args(is_root().then_some("--no-sandbox")).arg(format!("--user-data-dir={page}.profile"));
        command.args(["--enable-logging=stderr", "--v=0", "--virtual-time-budget=3000", "--hide-scrollbars"]);
        command.args([format!("--window-size={width},1100"), format!("--screenshot={picture}")]);
        command.arg("--dump-dom").arg(format!("file://{copy}#{view}"));
        // On an overloaded machine, a headless browser sometimes sits idle for ever.
        let mut attempts = (0..3).map(|_| command.output().expect("the browser starts"));
        let output = attempts.find(|output| output.status.success()).expect("the browser finishes");
        let said = String::from_utf8_lossy(&output.stderr);
        let console = Vec::from_iter(said.lines().filter(|line| line.contains("CONSOLE")));
        assert!(console.is_empty(), "{view}: {console:?}");
        let size = fs::metadata(&picture).map_or(0, |it| it.len());
        assert!(size > 20_000, "the picture of {view} shows something: {size} bytes");
        let html = String::from_utf8_lossy(&output.stdout);
        let (_, answer) = html.split_once("<script type=\"text/answer\">").expect("the script finishes");
        serde_json::from_str(answer.split_once("</script>").unwrap().0).unwrap()
    }
}

/// Chromium does not start as root unless its sandbox is off.
fn is_root() -> bool {
    Command::new("id").arg("-u").output().is_ok_and(|it| it.stdout == b"0\n")
}
