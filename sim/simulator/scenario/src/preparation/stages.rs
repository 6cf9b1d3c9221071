//! Divides a set-up into stages: one for each set-up command, and then the first start of servers that start in order.

use super::stage::{Stage, TIME_MAX};
use crate::file::{NodeGroup, Scenario};
use crate::programs::installation::SHELL;
use crate::programs::prepared::Prepared;
use crate::programs::surroundings::Surroundings;
use crate::programs::system_calls::CallLog;
use contract::NodeId;
use contract::knobs::Knobs;
use contract::plan::{PlanError, RoleKind};
use contract::program::Main;
use kernel::{Settings, World};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A server runs this long before those that await only its start. Its first one may create a database.
const HEAD_START: contract::Duration = contract::Duration::from_secs(10);

pub(super) fn run_all(cluster: &Scenario, knobs: &[Knobs]) -> Result<Prepared, PlanError> {
    let mut prepared = Prepared { calls: CallLog::new(cluster.strict_roles()), ..Prepared::default() };
    let is_ordered = cluster.has_ordered_start();
    let order = Vec::from_iter(cluster.setup_order().into_iter().map(Some).chain(is_ordered.then_some(None)));
    let indices = |keep: fn(&NodeGroup) -> bool| (0..cluster.groups.len()).filter(move |it| keep(&cluster.groups[*it]));
    let mut one_offs = BTreeSet::from_iter(indices(NodeGroup::is_once));
    for (nth, &own) in order.iter().enumerate() {
        // A seed of a sweep would generate the same random ids again.
        let mut world = world_for(cluster, own, knobs, u64::MAX - nth as u64)?;
        // Files and certificates must not come from the future of a later stage or of the run.
        world.backdate(TIME_MAX * (order.len() - nth) as u32);
        world.set_disk_templates(prepared.disks.clone());
        cluster.place_containers(&mut world, &prepared.finished, true);
        let needed = match own {
            Some(index) => cluster.needed_for_setup(&cluster.groups[index]),
            None => indices(|it| it.is_executable_server() || it.is_once()).collect(),
        };
        let due = cluster.nodes_of_groups(&one_offs.extract_if(.., |it| needed.contains(it)).collect());
        let waves = stop_order(cluster, &needed);
        let (own_nodes, servers) = (cluster.nodes_of_groups(&own.into_iter().collect()), waves.concat());
        if is_ordered {
            let (awaited, mut needs) = ([&servers[..], &due].concat(), cluster.start_needs());
            needs.extend(own_nodes.iter().map(|node| (*node, awaited.clone())));
            world.order_starts(&awaited, needs);
            world.follow_starts(cluster.start_follows(), HEAD_START);
        }
        let commands = [due, own_nodes].concat();
        let mut stage = Stage::new(world, &commands, &servers, &mut prepared.host_files, &mut prepared.calls);
        let mut may_finish = cluster.nodes_where(|group, _| group.may_finish());
        may_finish.retain(|node| servers.contains(node) && !prepared.finished.contains(node));
        let ran = stage.run().and_then(|()| stage.await_exits(&may_finish)).and_then(|finished| {
            prepared.finished.extend(finished);
            waves.iter().try_for_each(|wave| if is_ordered { stage.stop_or_kill(wave) } else { stage.stop(wave) })
        });
        prepared.facts.append(&mut stage.facts);
        if let Some(caught) = stage.shortage {
            return Ok(Prepared { shortage: Some(caught), ..Prepared::default() });
        } else if let Err(why) = ran {
            let what = own.map(|index| format!("set-up of `{}`", cluster.groups[index].role.name));
            let what = what.as_deref().unwrap_or("first start of the servers");
            let headline = format!("the {what} in {} has failed: {why}", cluster.path);
            let gaps = stage.calls.unsimulated.iter().map(|answer| format!("not simulated: {answer}")).collect();
            let lines = [vec![headline], stage.logs.last_lines(stage.world.plan()), gaps].concat();
            return Err(PlanError(cluster.mask().applied_to(lines.join("\n"))));
        }
        prepared.logs.inherit(&stage.logs);
        let owners = BTreeSet::from_iter(commands.iter().chain(&servers).map(|node| stage.world.disk_node(*node)));
        prepared.disks.extend(owners.into_iter().map(|node| (node, stage.world.disk_template(node))));
    }
    Ok(prepared)
}

/// The servers among these groups in waves, each before those that it depends on.
fn stop_order(cluster: &Scenario, groups: &BTreeSet<usize>) -> Vec<Vec<NodeId>> {
    let mut waves = BTreeMap::<_, BTreeSet<usize>>::new();
    for &index in groups.iter().filter(|it| cluster.groups[**it].is_executable_server()) {
        let dependencies = cluster.with_dependencies(cluster.groups[index].dependencies());
        waves.entry(Reverse(dependencies.len())).or_default().insert(index);
    }
    waves.values().map(|wave| cluster.nodes_of_groups(wave)).collect()
}

/// A world without faults or quirks, in which the group `own` runs its set-up command.
fn world_for(cluster: &Scenario, own: Option<usize>, knobs: &[Knobs], seed: u64) -> Result<World, PlanError> {
    let mut cluster = cluster.clone();
    cluster.limits.requests = 1;
    for program in cluster.groups.iter_mut().filter_map(|group| group.program.as_mut()) {
        if let Some(executable) = &mut Arc::make_mut(&mut program.spec).executable {
            Arc::make_mut(executable).start.is_set_up = true;
        }
    }
    if let Some(index) = own {
        use_shell(&mut cluster.groups[index])?;
    }
    let mut world = World::new(Arc::new(cluster.build(knobs)?), &Settings::default(), seed);
    world.simplify_threads();
    if let Some(date) = cluster.date() {
        world.set_date(date);
    }
    Ok(world)
}

/// Lets a group run its set-up command in place of its executable, with the same files and variables.
fn use_shell(group: &mut NodeGroup) -> Result<(), PlanError> {
    let program = group.program.as_mut().expect("`setup` is a key of a program");
    let spec = Arc::make_mut(&mut program.spec);
    let executable = Arc::make_mut(spec.executable.as_mut().expect("only an executable may have `setup`"));
    let Surroundings { installation, search_path, .. } = Surroundings::of(executable, group.role.name)
        .map_err(|error| PlanError(format!("cannot read `{}`: {error}", executable.path.display())))?;
    let mut mounts = installation.mounts;
    mounts.append(&mut executable.mounts);
    // Like a client, the command is done when its first process exits, and is never restarted.
    (executable.path, executable.mounts, executable.kind) = (SHELL.into(), mounts, RoleKind::Workload);
    let script = program.options.setup.clone().expect("only a role with `setup` has a stage");
    (executable.application.main, executable.application.finally) = (Main::Command(script), None);
    (executable.application.step, executable.application.test_template) = (None, None);
    (executable.start.is_once, executable.start.before_start) = (false, None);
    spec.env.entry("PATH".to_owned()).or_insert(search_path);
    spec.args.clear();
    Ok(())
}
