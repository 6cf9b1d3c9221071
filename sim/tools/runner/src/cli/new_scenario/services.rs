//! The servers of `--with`, which run this machine's programs with durable settings.

use super::draft::{Draft, Role};
use crate::cli::Error;
use clap::ValueEnum;
use std::path::{Path, PathBuf};

/// Debian keeps the programs of each version of PostgreSQL in `VERSION/bin` below this, outside of `PATH`.
const DEBIAN_POSTGRES: &str = "/usr/lib/postgresql";

#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub(super) enum Service {
    Postgres,
    Redis,
}

impl Service {
    pub const ALL: [Service; 2] = [Service::Postgres, Service::Redis];

    /// Returns the name of its role.
    pub fn add_to(self, draft: &mut Draft) -> Result<&'static str, Error> {
        let (name, role, variable, url) = match self {
            Service::Postgres => {
                ("postgres", postgres(), "DATABASE_URL", "postgresql://postgres@postgres:5432/postgres")
            }
            Service::Redis => ("redis", redis(), "REDIS_URL", "redis://redis:6379/0"),
        };
        let package = if self == Service::Postgres { "postgresql" } else { "redis-server" };
        let missing =
            format!("--with {name} needs that server on this machine: install it, as with `apt-get install {package}`");
        draft.add(role.ok_or_else(|| Error::usage(missing))?);
        draft.set_env(variable, url);
        Ok(name)
    }
}

fn postgres() -> Option<Role> {
    let setup = "initdb -D /data -U postgres -A trust -E UTF8 --no-locale --no-sync --wal-segsize 1\n\
                 echo 'host all all all trust' >> /data/pg_hba.conf\n\
                 cat >> /data/postgresql.conf <<END\n\
                 listen_addresses = '*'\n\
                 unix_socket_directories = '/tmp'\n\
                 # Free the locks of a client that has lost its power.\n\
                 tcp_keepalives_idle = 60\n\
                 tcp_keepalives_interval = 5\n\
                 # Make each start cheap.\n\
                 shared_buffers = 8MB\n\
                 max_files_per_process = 64\n\
                 END\n";
    let role = Role::new("postgres")
        .with("setup", setup)
        .with("command", "postgres -D /data")
        .with("health", "pg_isready")
        .with("env.PGHOST", "/tmp")
        .with("env.PGUSER", "postgres");
    if is_in_path("postgres") && is_in_path("initdb") {
        return Some(role);
    }
    Some(role.with("env.PATH", format!("{}:/usr/bin:/bin", newest_postgres(DEBIAN_POSTGRES.as_ref())?.display())))
}

fn redis() -> Option<Role> {
    let command = "redis-server --protected-mode no --appendonly yes --appendfsync always";
    let role = Role::new("redis").with("command", command).with("health", "redis-cli -e ping");
    is_in_path("redis-server").then_some(role)
}

fn is_in_path(program: &str) -> bool {
    std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default()).any(|folder| folder.join(program).is_file())
}

/// A version may have only its client installed.
fn newest_postgres(versions: &Path) -> Option<PathBuf> {
    let numbered = versions
        .read_dir()
        .ok()?
        .flatten()
        .filter_map(|entry| Some((entry.file_name().to_str()?.parse::<u32>().ok()?, entry.path().join("bin"))));
    numbered.filter(|(_, folder)| folder.join("postgres").is_file()).max().map(|(_, folder)| folder)
}
