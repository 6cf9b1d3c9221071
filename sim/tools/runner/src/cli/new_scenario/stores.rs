//! What an operator does for the well-known databases after a crash, and what their settings let them lose.

use super::draft::Role;

const LOCKS: &str =
    "A power loss can leave empty lock files, and PostgreSQL then waits for an operator to remove them.";
const LOG: &str = "A power loss can leave zeros at the end of the log. Redis then stops, and advises this repair.";

/// How a server is started.
pub(super) struct Launch<'a> {
    /// The name of its program.
    pub program: &'a str,
    /// The words of its command, and the values of its variables.
    pub words: Vec<String>,
    pub has_shell: bool,
}

impl<'a> Launch<'a> {
    /// `None` unless the shell command starts one of these databases.
    pub fn of_command(command: &'a str) -> Option<Launch<'a>> {
        let words = || {
            command.split([' ', '\t', '\n', ';']).map(|word| word.trim_matches(['"', '\''])).filter(|it| !it.is_empty())
        };
        let is_first = |previous: &str| ["exec", "&&", "--"].contains(&previous) || previous.contains('=');
        let starts = command.split([';', '\n']).flat_map(|line| {
            let words = Vec::from_iter(std::iter::once("exec").chain(line.split_whitespace()));
            Vec::from_iter(words.array_windows().filter(|[previous, _]| is_first(previous)).map(|[_, word]| *word))
        });
        let program = starts.filter_map(|word| word.rsplit('/').next()).find(|name| is_known(name))?;
        Some(Launch { program, words: words().map(str::to_owned).collect(), has_shell: true })
    }

    /// The word after a flag, or the rest of `flag=value`.
    fn setting(&self, flag: &str) -> Option<&str> {
        let after = self.words.array_windows().rfind(|[name, _]| name == flag).map(|[_, value]| &**value);
        after.or_else(|| self.words.iter().find_map(|word| word.strip_prefix(flag)?.strip_prefix('=')))
    }

    /// Adds the repair to its role. Returns a note if its settings lose what it has confirmed.
    pub fn care_for(&self, role: &mut Role) -> Option<String> {
        let is_postgres = self.program == "postgres";
        let (repair, reason) = if is_postgres { (Some(self.remove_locks()), LOCKS) } else { (self.repair_log(), LOG) };
        if let Some(repair) = repair.filter(|_| self.has_shell) {
            role.set("before_start", super::draft::literal(&repair));
            role.explain("before_start", reason);
        }
        let loss = match (self.setting("--appendonly"), self.setting("--appendfsync")) {
            _ if is_postgres || self.has_file() => return None,
            (Some("yes"), Some("always")) => return None,
            (Some("yes"), _) => "syncs once a second, so a power loss takes its last writes. Add --appendfsync always",
            _ => "has no `appendonly`, so a crash loses its data. Add --appendonly yes --appendfsync always",
        };
        role.propose("A crash can make it lose what it has confirmed. If you accept that:", "durable = false");
        Some(format!("`{}` {loss}, or accept that with `durable = false`", role.name))
    }

    fn remove_locks(&self) -> String {
        let data = self.setting("-D").or(self.setting("--pgdata")).unwrap_or("$PGDATA");
        let sockets =
            self.setting("-k").or(self.setting("unix_socket_directories")).unwrap_or("/var/run/postgresql,/tmp");
        let sockets = String::from_iter(sockets.split(',').map(|folder| format!(" \"{folder}\"/.s.PGSQL.*.lock")));
        format!("rm -f \"{data}/postmaster.pid\"{sockets}")
    }

    fn repair_log(&self) -> Option<String> {
        let (tool, folder) = (self.program.replace("server", "check-aof"), self.setting("--dir").unwrap_or("."));
        let has_log = self.setting("--appendonly") == Some("yes") || self.has_file();
        has_log.then(|| {
            format!("echo y | {tool} --fix \"{folder}/appendonlydir/appendonly.aof.manifest\" >/dev/null 2>&1")
        })
    }

    fn has_file(&self) -> bool {
        self.words.iter().any(|word| word.contains(".conf"))
    }
}

pub(super) fn is_known(program: &str) -> bool {
    ["postgres", "redis-server", "valkey-server"].contains(&program)
}
