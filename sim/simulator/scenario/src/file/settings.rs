//! Declares the keys of a scenario's tables. One declaration gives a key its field, its parser, its
//! writer, its schema and its entry in the book.
//!
//! | declaration | meaning |
//! |---|---|
//! | `name as Type: form, "about";` | The key is an `Option<Type>` in its table's options. New keys take this form. |
//! | `name as Type = default: form, "about";` | In a repeated table: the default is read as `None`, and not written. |
//! | `name: form => field, "about";` | The key sets that field of the scenario. |
//! | `name: form, "about";` | Code of its own reads and writes the key. |

use super::call::Call;
use super::date::Date;
use super::keys::{Form, Key, MANY, NODES_MAX, STEP, Vocabulary};
use super::reader::Section;
use super::value::{Count, Preemptions, Restart, Row, Statuses, shown};
use crate::file::Scenario;
use crate::file::stamp::Stamp;
use crate::units::Bounds;
use contract::Duration;

macro_rules! settings {
    ($([$table:ident: $options:ident, $keys:ident]
       $($name:ident $(as $type:ty)?: $form:expr $(=> $($field:ident).+)?, $about:literal;)*)*) => {
        /// The optional keys of all tables.
        #[derive(Clone, Debug, Default, PartialEq)]
        #[non_exhaustive]
        pub struct Options {
            $(pub $table: $options,)*
        }

        /// Reads each key that has a field.
        pub(super) fn read(top: &Section<'_>, scenario: &mut Scenario) {
            $(if let Some(section) = open(top, stringify!($table)) {
                $options::read(&section, scenario);
            })*
        }

        $(#[doc = concat!("The keys of the table `", stringify!($table), "`.")]
        pub const $keys: &[Key] =
            &[$(Key { name: stringify!($name), about: $about, form: $form, field: settings!(@ $($($field).+)?) }),*];

        #[derive(Clone, Debug, Default, PartialEq)]
        #[non_exhaustive]
        pub struct $options {
            $($(#[doc = $about] pub $name: Option<$type>,)?)*
        }

        #[allow(unused_variables, reason = "a table need not have a key with a field")]
        impl $options {
            /// Overwrites the fields of the keys that `section` has.
            pub(super) fn read(section: &Section<'_>, scenario: &mut Scenario) {
                $($(if let Some(value) = section.read(stringify!($name)) {
                    scenario.$($field).+ = value;
                })?
                $(if let Some(value) = section.read::<$type>(stringify!($name)) {
                    scenario.options.$table.$name = Some(value);
                })?)*
            }

            /// The keys that have a field, with their values.
            pub(super) fn rows(scenario: &Scenario) -> Vec<Row> {
                vec![$(
                    $(shown($keys, stringify!($name), Some(&scenario.$($field).+)),)?
                    $(shown::<$type>($keys, stringify!($name), scenario.options.$table.$name.as_ref()),)?
                )*]
            }
        })*
    };
    (@) => { None };
    (@ $($field:ident).+) => { Some(|scenario| &scenario.$($field).+) };
}

fn open<'a>(top: &Section<'a>, table: &'static str) -> Option<Section<'a>> {
    if table == "top" { Some(top.clone()) } else { top.section(table) }
}

settings! {
    [top: TopOptions, TOP]
    title: Form::Text, "What the scenario tests, in one sentence. Required unless a program has a shell command.";
    like: Form::File,
        "Reuses another scenario, and switches a planted defect on in it. The path starts at this file's folder.";
    shrunk_from: Form::File,
        "Written by `shrink`: the scenario that has the programs, and every key that this file leaves out. The path starts \
         at any folder above this file or above the current one.";
    nodes: Form::Counts,
        "The number of nodes of each server role, as role = count or role = range. A role with a `command` has \
         one node if it is left out here.";
    limits: Form::Table(LIMITS), "When a run is over.";
    knobs: Form::Knobs,
        "The settings of each server role, as `knobs.ROLE.KNOB` = value or range; `stormproof list knobs` shows \
         them.";
    program: Form::Settings, "The executable, arguments, environment and files of each role that runs a program.";
    project as String: Form::Text,
        "The folder that every executable sees as its working directory, /app. The path starts at this file's folder.";
    compose: Form::Names(Vocabulary::Target),
        "A Compose file, or several that override each other. Each service becomes a role, and `[program.ROLE]` has only \
         what differs. The path starts at this file's folder.";
    stand_ins: Form::Settings,
        "With `compose`: what takes the place of a file with secrets that its services use, as path = text.";
    env: Form::Settings, "Environment variables for all programs, as name = text.";
    dotenv: Form::Settings,
        "Like `env`, for the roles without an `image`. They also see these variables as the project's file `.env`, and \
         so does Compose.";
    secrets as String: Form::Text,
        "A file with lines such as NAME = \"text\", for the placeholders `{{secret.NAME}}`. The path starts at this \
         file's folder.";
    date as Date: Form::Text,
        "When a run begins, such as `2027-03-01` or `2027-03-01T12:00:00Z`, from 1970 to 2150; 2026-01-01 if left \
         out.";
    behaviour as Stamp: Form::Integer(1, Stamp::CURRENT.0 as u64),
        "Written by `shrink`: the version of the simulator that stored this run. Every run has the current \
         simulator; if it ends differently, the report says that the simulator has been corrected since.";
    machines: Form::Table(MACHINES), "Zones and process ids.";
    network: Form::Table(NETWORK), "The network's behaviour without faults.";
    disk: Form::Table(DISK), "The disks' behaviour without faults.";
    host: Form::Table(HOST), "Lowers the limits of a real host, so that small runs reach them.";
    swarm: Form::Table(SWARM), "What varies from seed to seed. Set a key to false to stop that variation.";
    workload: Form::Workloads, "The clients that drive the system. Any further key sets a knob of the workload.";
    fault: Form::Tables(FAULT), "The faults to inject.";
    operator: Form::Tables(OPERATOR), "Maintenance that a simulated operator carries out while the faults continue.";
    budget: Form::Table(BUDGET), "How much durable data the faults may destroy.";
    expect: Form::Table(EXPECT), "What is checked, and which result is expected.";
    seed: Form::Integer(0, u64::MAX), "The seed of `run` and `replay` when none is given.";
    seeds: Form::Seeds, "The seeds of `sweep` when none are given.";
    forks: Form::Text,
        "Switches to other seeds during the run: `1500000000.7+2000000000.8` uses seed 7 from 1.5 s and seed 8 from 2 \
         s.";
    steps: Form::Tables(STEP),
        "The exact client operations of a shrunk run, as `shrink` writes them. They override `limits.requests`.";

    [limits: LimitsOptions, LIMITS]
    requests: Form::Numbers(1, 1_000_000_000) => limits.requests, "The number of operations of all clients together.";
    safety: Form::Time => limits.safety,
        "The most virtual time during which faults are injected. With executables, each fault then lasts to its end.";
    liveness: Form::Time => limits.liveness,
        "Virtual time in which the system must finish its work once the faults have ended. If an application leaves it \
         out, a late recovery is inconclusive.";
    events: Form::Integer(1, 1_000_000_000_000) => limits.events,
        "The most events in a run; a run that needs more is reported as a livelock.";
    restart: Form::Span => limits.restart,
        "Time from the end of a process to its next start by its supervisor.";
    settle as Duration: Form::Time,
        "The wait before the first `finally`, once the faults have ended and the clients are done; 5s if left out.";
    watch as Duration: Form::Time,
        "For how long a run then watches an application for late or repeated jobs, with leaps of all clocks; 12h if \
         left out, and 25h while a job is missing.";
    extra_steps as bool: Form::Switch,
        "Takes each `step` more often than `requests` says: around long faults, in a burst in some seeds, and during the \
         watch. True if left out.";
    backoff as bool: Form::Switch,
        "An executable that keeps failing at its start waits ever longer for the next one. True if left out.";

    [machines: MachinesOptions, MACHINES]
    zones: Form::Integer(1, NODES_MAX) => hardware.zones,
        "The number of availability zones. Node n of the scenario is in zone n modulo this number.";
    pid_max: Form::Integer(8, 4_194_304) => hardware.pid_max,
        "The highest process id; with a small one, ids are soon reused.";

    [network: NetworkOptions, NETWORK]
    latency: Form::Span => hardware.network.latency, "One-way latency between two nodes.";
    local: Form::Span => hardware.network.local, "One-way latency between processes of one node.";
    codec_sample: Form::Integer(0, 1_000_000) => hardware.codec_sample,
        "Every n-th message is encoded and decoded, to test its serialisation; 0 for none.";
    buffer: Form::Integer(1, 1_000_000) => hardware.network.buffer, "Messages that a slow receiver's buffer holds.";

    [disk: DiskOptions, DISK]
    read: Form::Span => hardware.disk.read, "Time of one read.";
    write: Form::Span => hardware.disk.write, "Time of one write or directory operation.";
    sync: Form::Span => hardware.disk.sync, "Time of one sync.";
    capacity: Form::Sizes => hardware.capacity,
        "The bytes that a node's disk can hold. It varies only if you give a range.";
    inodes: Form::Numbers(1, MANY) => hardware.inodes,
        "The files and directories that a node's disk can hold. It varies only if you give a range.";
    profile: Form::Name(Vocabulary::Profile) => hardware.disk.profile,
        "The file system to imitate in a power loss; code that is correct under posix-min is correct under all. \
         Servers that are executables get ext4, xfs or btrfs instead of the default.";
    dir_sync: Form::Switch => hardware.disk.dir_sync,
        "Whether directories can be synced; false refuses it as some file systems do.";
    sync_new_names as bool: Form::Switch,
        "Syncing a new file or directory also makes its name durable, as on ext4. False if left out.";
    atomic_sectors as bool: Form::Switch,
        "A power loss leaves the old or the new bytes in each sector, and never garbage. False if left out.";

    [host: HostOptions, HOST]
    message_bytes as Bounds: Form::Sizes, "The largest encoded message between two nodes of actors; 1MiB if left out.";
    mailbox as Bounds: Form::Numbers(1, MANY),
        "The most messages that may wait for one process of actors, or in the send queue of one link; 4096 if left out.";

    [swarm: SwarmOptions, SWARM]
    faults: Form::Switch => swarm.faults,
        "Varies which faults are active, and the rates that the file leaves open. If false, all are active in every \
         run.";
    knobs: Form::Switch => swarm.knobs,
        "Varies the knobs of server roles that the file does not set. Half of the seeds keep their defaults.";
    capacities: Form::Switch => swarm.capacities,
        "Varies what the file leaves open in `[machines]`, `[network]` and `[disk]`, except the size of disks.";
    choices: Form::Switch => swarm.choices,
        "Lets `ctx.choose` return true in some seeds, so that actors take their rare paths.";
    safety: Form::Switch => swarm.safety, "Ends the faults before `limits.safety` in some seeds.";
    liveness: Form::Switch => swarm.liveness,
        "Also tests partial recovery in some seeds: only the nodes that the system needs are repaired.";
    tempo as bool: Form::Switch,
        "Varies how frequent and how long faults are, and times them by the clients' operations. Follows `faults` if \
         left out.";
    limits as bool: Form::Switch,
        "Lowers the constants that actors read through `limit!` in some seeds. Follows `knobs` if left out.";
    steps as bool: Form::Switch,
        "Gives each operation of a program its own latencies and thread schedule, which helps `shrink`. Follows \
         `faults` if left out.";
    threads as bool: Form::Switch,
        "Varies when the threads of a program switch. If false, each runs until it blocks. True if left out.";
    preempt as Preemptions: Form::Switch,
        "Interrupts threads between system calls to expose races. If `shrink` wrote a list here, leave it as it is. \
         Needs `threads`; on by default if `faults` or `knobs` is.";
    quirks as bool: Form::Switch,
        "Gives programs spurious wake-ups, late timers, EINTR and ports in TIME_WAIT. On by default if `faults` or \
         `knobs` is.";
    overlap as bool: Form::Switch,
        "Lets a program's other threads run while one waits for the disk. On by default if `faults` or `knobs` is.";
    rests as bool: Form::Switch,
        "Delays each line of /dev/steps by up to 16 ms in some seeds. On by default if `faults` or `knobs` is.";
    omit as bool: Form::Switch,
        "Leaves out some values of an executable's `draws` in some seeds. On by default if `faults` or `knobs` is.";
    children as bool: Form::Switch,
        "Lets the crashes of an application kill only a child process in some seeds. Follows `faults` if left out.";
    starts as bool: Form::Switch,
        "Lets the servers of an application restart only at whole seconds, so that a sweep can reuse their starts. If \
         left out, most seeds do so, unless the file says when a server restarts.";

    [budget: BudgetOptions, BUDGET]
    damage: Form::Damage, "How many nodes of a role may lose durable data in one run: role = number.";
    unsurvivable: Form::Switch => budget.unsurvivable,
        "Lets faults destroy every copy. The system then need not finish its work, but must never return wrong \
         data.";
    after_bootstrap as bool: Form::Switch,
        "Delays permanent failures until a client operation has succeeded. Set it if your cluster needs all of its \
         nodes for its first start.";
    after_first_success as bool: Form::Switch,
        "Delays all faults until a client has reported a successful operation, so that none hits the first start. If \
         left out, three of four seeds do so in a scenario with a `step` and without scripted faults.";

    [expect: ExpectOptions, EXPECT]
    oracles: Form::Names(Vocabulary::Oracle), "The oracles of this scenario; the default ones if left out. A client that is stuck fails a run in any case.";
    reached: Form::Facts, "Kinds of facts that some run must report; otherwise the sweep is inconclusive.";
    defect: Form::Name(Vocabulary::Defect), "The planted defect to switch on: the scenario is negative.";
    caught_by: Form::Name(Vocabulary::Oracle), "The oracle that must catch the defect.";
    panic: Form::Text, "A panic of a child actor or a program does not fail the run if its message contains this text.";
    signature: Form::Text, "The failure that this file reproduces; `replay` says whether it is still the same.";
    origin: Form::Text,
        "For a file without `shrunk_from`: the scenario that it comes from, for `explain --guess` and `sweep --changed`.";
}

/// Declares a table that a scenario may have many times. Each entry has options of its own.
macro_rules! repeated {
    ($(#[$doc:meta])* [$options:ident, $keys:ident]
     $($name:ident $(as $type:ty $(= $default:literal)?)?: $form:expr, $about:literal;)*) => {
        $(#[$doc])*
        pub const $keys: &[Key] = &[$(Key { name: stringify!($name), about: $about, form: $form, field: None }),*];

        /// The keys of one table that are declared with a type.
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        #[non_exhaustive]
        pub struct $options {
            $($(#[doc = $about] pub $name: Option<$type>,)?)*
        }

        #[allow(unused_variables, clippy::unused_self, reason = "a table need not have a key with a type")]
        impl $options {
            /// Reads the keys, except those that have the name of one of the table's `knobs`.
            pub(super) fn read(section: &Section<'_>, knobs: &[&str]) -> Self {
                Self {$($(
                    $name: Some(stringify!($name))
                        .filter(|name| !knobs.contains(name))
                        .and_then(|name| section.read::<$type>(name))
                        $(.filter(|value| *value != $default))?,
                )?)*}
            }

            /// The keys with their values.
            pub(crate) fn rows(&self) -> Vec<Row> {
                vec![$($(shown::<$type>($keys, stringify!($name), self.$name.as_ref()),)?)*]
            }
        }
    };
}

repeated! {
    /// `[[fault]]`
    [FaultOptions, FAULT]
    kind: Form::Name(Vocabulary::Fault), "The kind of fault; `stormproof list faults` explains each. Required.";
    variant: Form::Text, "A variant of the kind; `stormproof list faults` shows them.";
    target: Form::Names(Vocabulary::Target),
        "The roles or nodes that the fault affects; every system node if left out.";
    peers: Form::Names(Vocabulary::Target),
        "Limits a network fault to the links with these roles or nodes. If left out, it affects all links, or in some \
         seeds those to one role.";
    scope: Form::Name(Vocabulary::Scope),
        "Whether an occurrence affects one target (the default), the targets in one zone, or all of them.";
    after: Form::Name(Vocabulary::Fact),
        "Delays each occurrence until just after a target reports a fact of this kind.";
    every: Form::Span, "The time from the end of one occurrence to the start of the next.";
    operations as Count: Form::Numbers(1, MANY),
        "Starts an occurrence early, once the clients have begun this many operations since the last one ended.";
    before as Call: Form::Text,
        "Lets a crash or power loss wait up to 1 s, and come just before its victim's next `send`, `write`, \
         `truncate`, `name` (a change of a directory) or `sync`. `sync 3` is the third one.";
    points as bool: Form::Switch,
        "Lets a crash, power loss, pause or partition come at the distinct points at which its victim works on a step, \
         instead of by the clock. If left out, some seeds of a scenario with programs do so, unless other keys say when \
         it comes.";
    long as bool: Form::Switch,
        "Lets the fault last from 10 s to 20 minutes, and come again only after the system has recovered. If left out, \
         some seeds of a scenario with a `step` do so, unless other keys say when it comes or that it is short.";
    at: Form::Span,
        "When a single occurrence is due, in every seed. A crash or power loss may then wait briefly for the node's \
         next sends or writes, unless `scope` is `zone` or `all`.";
    lasts: Form::Span, "How long an occurrence lasts.";
    relief: Form::Span, "Another word for `lasts`.";
    chance: Form::Chance, "Probability for each message or disk call; for clock drift the fraction.";
    amount: Form::Span, "The length of a delay, or the size of a clock error.";
    limit: Form::Integer(0, u32::MAX as u64), "At most this many occurrences; 0 switches the fault off.";
    key: Form::Integer(0, u32::MAX as u64),
        "Written by `shrink`: keeps this entry's random choices the same when other entries are removed. Its position \
         if left out.";
    occurrences: Form::Occurrences,
        "Written by `shrink`: only these occurrences happen, counted from 1. With `points`, each number stands for a \
         point and a step.";
    messages: Form::Identities, "Written by `shrink`: only the messages with these ids are affected.";
}

repeated! {
    /// `[[operator]]`
    [OperatorOptions, OPERATOR]
    action: Form::Name(Vocabulary::Action),
        "What the operator does; `stormproof list actions` explains each action. Required.";
    target: Form::Names(Vocabulary::Target), "Roles or nodes; every system node if left out. For `run`, workloads.";
    check: Form::Names(Vocabulary::Target), "Workloads that run as commands before and after each step.";
    scope: Form::Name(Vocabulary::Scope),
        "Whether an occurrence affects one target, the targets in one zone, or all of them.";
    set: Form::Settings, "The knobs that `reconfigure` may change, with their new values; all open ones if left out.";
    every: Form::Span, "The time from the end of one occurrence to the start of the next.";
    at: Form::Span, "When a single occurrence is due, in every seed.";
    lasts: Form::Span, "How long nodes stay stopped, full or on the wrong volume.";
    grace as Duration: Form::Time,
        "How long a hosted program may run on after SIGTERM before it is killed; `stop_grace` if left out.";
    free: Form::Sizes, "The bytes that `fill_disk` leaves free; none if left out.";
    permanent: Form::Switch, "Whether `fill_disk` lasts for the rest of the run, even after healing.";
    from: Form::Text,
        "Where a `foreign_volume` comes from: another `cluster` (the default), or a `peer` of the same role.";
    admission: Form::Switch,
        "If false, a node starts on a wrong volume or backup without the identity check of real nodes.";
    limit: Form::Integer(0, u32::MAX as u64), "At most this many occurrences; 0 switches the action off.";
    key: Form::Integer(0, u32::MAX as u64),
        "Written by `shrink`: keeps this entry's random choices the same when other entries are removed. Its position \
         if left out.";
    occurrences: Form::Occurrences, "Written by `shrink`: only these occurrences happen, counted from 1.";
}

repeated! {
    /// The keys of `[[workload]]` apart from the knobs.
    [WorkloadOptions, WORKLOAD]
    name: Form::Name(Vocabulary::Workload),
        "A workload of `stormproof list workloads`, or a role whose `program` table has a `path`. Required.";
    count: Form::Integer(1, NODES_MAX), "How many client nodes.";
    on_demand as bool = false: Form::Switch,
        "The workload starts only when the operator runs it; implied if an `[[operator]]` names it.";
    ends_bootstrap as bool = false: Form::Switch,
        "Implies `budget.after_bootstrap`, and makes it wait for a successful operation of this workload.";
}

repeated! {
    /// `[program.ROLE]`. `Form` has nothing for these values, so reader and schema know them by name.
    [ProgramOptions, PROGRAM]
    path: Form::Text,
        "The executable or `#!` script that each node runs: a path from the scenario's folder, or a name in PATH.";
    command: Form::Text, "A shell command that each node runs, in place of `path` and `args`.";
    step: Form::Text,
        "A shell command for one client operation, which is retried until it exits with 0. `{{step.id}}` is unique. \
         Beside `command`, it runs on the server's own node.";
    finally: Form::Text,
        "A shell command that must pass after healing; or `{ received = COMMAND }`, which prints the ids of the steps \
         that took effect; or `{ ticks = COMMAND, every = TIME }`, which prints the Unix time of each run of a periodic job.";
    test_template: Form::Text,
        "A folder of scripts for Antithesis, in place of `step` and `finally`: a path from the scenario's folder, or an \
         absolute one in the role's image.";
    outside: Form::Switch,
        "Makes the role a built-in HTTP service that must get each step's id once. In place of true, name the requests \
         that take effect, such as `POST /charges`.";
    timeout as Duration: Form::Time,
        "An attempt at `step`, `finally` or `health` is killed after this time; 10s if left out, and 5m for \
         a script of a `test_template`.";
    already_accepted as Statuses: Form::Settings,
        "The statuses with which a server answers a `step` that it has accepted before, such as 409, or \"23505\" of \
         PostgreSQL. The step then counts as acknowledged.";
    expires as Duration: Form::Time, "For how long after its step an id stays in the list of `finally.received`, at least.";
    durable as bool: Form::Switch,
        "If false, this store may lose in a crash what it has confirmed, and no run fails for those steps.";
    restart as Restart: Form::Text,
        "When a server that has exited is started again: `always`, or only `on-failure`. If left out, that is only after \
         a failure, and a run that needs the server after its exit is inconclusive. With `image` also `no`, or a limit \
         as in `on-failure:3`.";
    before_start as String: Form::Text,
        "A shell command that runs before each start of a server, such as one that removes a lock file. It may fail.";
    own_loopback as bool: Form::Switch,
        "Keeps `localhost` from leading to other roles, and from leading them here. True if left out for a role with an \
         `image`.";
    faults as bool: Form::Switch,
        "If false, no fault or action hits this role, as with a managed database. Others can still be cut off from it.";
    other_path: Form::Text, "The executable that a node runs during the fault `version_skew`.";
    other_command: Form::Text, "The shell command that a node runs in place of `command` during the fault `version_skew`.";
    other_image: Form::Text, "The image that a node runs in place of `image` during the fault `version_skew`.";
    mounts: Form::Settings,
        "Files and folders of this machine that an executable may read, as path on the node = path on this machine.";
    draws: Form::Settings, "Adds random numbers to each step, as name = exclusive upper bound.";
    core: Form::Text,
        "How many nodes of an executable's role must work for the system to make progress: `all` (the default), \
         `majority` or `one`.";
    strict as bool = false: Form::Switch,
        "An unknown system call, option or request fails the run, instead of returning an error.";
    args: Form::Settings, "The list of arguments after the program's name.";
    env: Form::Settings, "Environment variables, as name = text. Nothing is inherited from your shell.";
    files: Form::Settings, "The files on a new disk: path = text, or a table with `from` or `hex`.";
    busy_waits as bool: Form::Switch,
        "States that a loop that runs for 10 s without a system call waits for another thread, where the simulator \
         cannot prove it.";
    setup as String: Form::Text,
        "A shell command that prepares each node's disk, such as `initdb`. It runs once for all seeds, without faults.";
    setup_needs as Vec<String>: Form::Names(Vocabulary::Target),
        "The roles whose servers run during `setup`. Their disks keep what it changes.";
    depends_on as Vec<String>: Form::Names(Vocabulary::Target),
        "The roles that must be healthy, or have ended if they run `once`, before this one first starts.";
    starts_after as Vec<String>: Form::Names(Vocabulary::Target),
        "The roles that must only have been started before this one first starts.";
    health as String: Form::Text, "A shell command that passes on the node once its server is ready.";
    once as bool = false: Form::Switch,
        "The program runs to its end once for all seeds, without faults, as a migration does.";
    run_once: Form::Names(Vocabulary::Target),
        "For a service of `compose`: commands that run in it once, before the servers start, as with `docker compose run`.";
    aliases as Vec<String>: Form::Names(Vocabulary::Target), "Further host names of the role.";
    image: Form::Text,
        "The role's own root, and by default its program: a name that the local Docker or Podman knows, an archive of \
         `docker save`, an OCI layout, or a plain folder.";
    user as String: Form::Text, "With `image`: who runs its programs, as `user` or `user:group`, by name or number.";
    workdir as String: Form::Text, "With `image`: the working directory.";
    stop_signal as String: Form::Text, "With `image`: the signal of a planned stop, such as `SIGINT`.";
    stop_grace as Duration: Form::Time, "With `image`: the time from that signal to the kill; 10s if left out.";
    init as bool = false: Form::Switch, "With `image`: an init is process 1, passes signals on and reaps orphans.";
    hostname as String: Form::Text,
        "With `image`: the host name; that of the node if left out. An empty one stands for the container's id, as in Docker.";
    volumes as Vec<String>: Form::Names(Vocabulary::Target),
        "With `image`: what outlasts a recreation, as for `docker run -v`: `/data`, `NAME:/data` or `./folder:/data`, \
         perhaps with `:ro` or `:nocopy`. Nodes share those with the same source.";
    tmpfs as Vec<String>: Form::Names(Vocabulary::Target), "With `image`: folders in memory, which each start finds empty.";
    read_only as bool = false: Form::Switch, "With `image`: only `volumes`, `tmpfs` and `mounts` can be written.";
    open_files as u64: Form::Integer(1, 1 << 20), "With `image`: the soft limit on a process's descriptors; 1,024 if left out.";
}
