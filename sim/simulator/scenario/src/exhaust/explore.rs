//! The search: runs sequences from short to long, crashes them at every point, and checks every recovery.

use super::disk::TrialDisk;
use super::restart::{Outcome, Restart, Restarts};
use super::subject::{Abort, Model, Protocol, Shown, State};
use super::{Counts, Crash, Failure, Options, Report};
use kernel::Profile;
use kernel::disk::FileSystem;
use kernel::disk::fates::Fates;
use std::collections::BTreeSet;
use std::rc::Rc;

/// The result of a check.
type Checked<T = ()> = Result<T, Box<Failure>>;

/// The state after a sequence without a crash.
struct Node {
    disk: TrialDisk,
    state: State,
    model: Model,
    steps: Vec<String>,
    /// Whether one of its calls was refused for lack of space.
    refused: bool,
}

/// A crash point, with what a report says about it.
struct Scene {
    steps: Vec<String>,
    disk: FileSystem,
    place: String,
}

/// A recovery that passed its check. What can follow it is checked later, so that simple failures are found first.
struct Later {
    scene: Rc<Scene>,
    fates: Option<Fates>,
    /// The model before the recovery.
    before: Model,
    after: Model,
    restart: Rc<Restart>,
}

/// One search.
pub struct Explorer<'p> {
    protocol: &'p dyn Protocol,
    options: &'p Options,
    tick: &'p mut dyn FnMut(&Counts),
    counts: Counts,
    restarts: Restarts<'p>,
    /// Combinations of model and disk that were already checked.
    judged: BTreeSet<(Model, u128)>,
    /// The recoveries after sequences of the current length.
    later: Vec<Later>,
}

impl<'p> Explorer<'p> {
    /// A search that has not started.
    pub fn new(protocol: &'p dyn Protocol, options: &'p Options, tick: &'p mut dyn FnMut(&Counts)) -> Self {
        let restarts = Restarts::new(protocol, options);
        let counts = Counts::default();
        let judged = BTreeSet::new();
        let later = Vec::new();
        Explorer { protocol, options, tick, counts, restarts, judged, later }
    }

    /// Searches until the first failure, or to the end.
    pub fn run(mut self, profile: Profile) -> Report {
        let failure = self.search(profile).err().map(|failure| *failure);
        (self.tick)(&self.counts);
        Report { counts: self.counts, failure }
    }

    fn search(&mut self, profile: Profile) -> Checked {
        let mut level = vec![self.first_start(profile)?];
        self.judge_second_crashes()?;
        for length in 1..=self.options.length {
            let shorter = std::mem::take(&mut self.later);
            let mut longer = Vec::new();
            for node in level {
                for op in self.protocol.operations(length - 1) {
                    let children = self.extend(&node, &op, length)?;
                    if length < self.options.length {
                        longer.extend(children);
                    }
                    (self.tick)(&self.counts);
                }
            }
            level = longer;
            self.judge_second_crashes()?;
            // With one more operation these are as long as the sequences of this length.
            self.judge_one_more(&shorter)?;
        }
        self.judge_one_more(&self.later)
    }

    /// Tries the empty sequence: the first start on an empty disk, crashed at every point.
    fn first_start(&mut self, profile: Profile) -> Checked<Node> {
        let mut disk = TrialDisk::empty(profile);
        self.counts.sequences += 1;
        let recovered = self.protocol.recover(0, &mut disk);
        let model = self.protocol.empty_model();
        for point in std::mem::take(&mut disk.points) {
            self.crash(&model, point.disk, format!("in the first start, after `{}`", point.call), &[])?;
        }
        let (state, found) = recovered.map_err(|why| Failure::after(&[]).refused(&why))?;
        let model = self.find(&model, &Ok(found), || Failure::after(&[]))?;
        self.crash(&model, disk.disk.clone(), "after the first start".to_owned(), &[])?;
        Ok(Node { disk, state, model, steps: Vec::new(), refused: false })
    }

    /// Runs `op` after `node`, without and with each possible refusal, and crashes it at every point.
    fn extend(&mut self, node: &Node, op: &Shown, length: usize) -> Checked<Vec<Node>> {
        let mut children = Vec::new();
        let takers = self.done(node, op, None, length, &mut children)?;
        if self.options.refusals && !node.refused {
            for refusal in 0..takers {
                self.done(node, op, Some(refusal), length, &mut children)?;
            }
        }
        Ok(children)
    }

    /// Runs `op` once; returns how many of its calls needed space.
    fn done(
        &mut self,
        node: &Node,
        op: &Shown,
        refusal: Option<u32>,
        length: usize,
        children: &mut Vec<Node>,
    ) -> Checked<u32> {
        self.counts.sequences += 1;
        let mut disk = node.disk.clone();
        disk.refuse(refusal);
        let applied = self.protocol.apply(&node.state, op, &mut disk);
        let takers = disk.takers;
        disk.refuse(None);
        let words = format!("{length}. {op:?}{}", refusal.map_or("", |_| " (a call found no space)"));
        let mut steps = node.steps.clone();
        steps.push(words);
        let cut = self.after(&node.model, op, None, &steps)?;
        for point in std::mem::take(&mut disk.points) {
            self.crash(&cut, point.disk, format!("in operation {length}, after `{}`", point.call), &steps)?;
        }
        let told = match &applied {
            Ok((_, ack)) => format!(" -> {ack:?}"),
            Err(why) => format!(" ended the process: {why}"),
        };
        steps[length - 1] += &told;
        let Ok((state, ack)) = applied else {
            self.crash(&cut, disk.disk.clone(), format!("after operation {length}"), &steps)?;
            return Ok(takers);
        };
        let model = self.after(&node.model, op, Some(&ack), &steps)?;
        self.crash(&model, disk.disk.clone(), format!("after operation {length} was acknowledged"), &steps)?;
        children.push(Node { disk, state, model, steps, refused: node.refused || refusal.is_some() });
        Ok(takers)
    }

    /// Tries every state that a crash here may leave, and checks the recovery from it.
    fn crash(&mut self, model: &Model, disk: FileSystem, place: String, steps: &[String]) -> Checked {
        self.counts.points += 1;
        let all = self.restarts.crash(&disk, 0, &mut self.counts);
        self.counts.states += all.len() as u64;
        let scene = Rc::new(Scene { steps: steps.to_vec(), disk, place });
        for left in all {
            if self.judged.insert((model.clone(), left.digest)) {
                let restart = self.restarts.restart(&left, &mut self.counts);
                let after = self.find(model, &restart.outcome, || scene.story(left.fates.as_ref()))?;
                let before = model.clone();
                self.later.push(Later { scene: Rc::clone(&scene), fates: left.fates, before, after, restart });
            }
        }
        Ok(())
    }

    /// Checks recoveries from a second crash, during and after each recovery of the current length.
    fn judge_second_crashes(&self) -> Checked {
        for Later { scene, fates, before, after, restart } in &self.later {
            let story = || scene.story(fates.as_ref());
            for next in &restart.inside {
                self.find(before, &next.outcome, || story().second(&next.crash))?;
            }
            for next in &restart.end {
                self.find(after, &next.outcome, || story().then(restart.words()).second(&next.crash))?;
            }
        }
        Ok(())
    }

    /// Checks one more operation after each of these recoveries, and a crash after that.
    fn judge_one_more(&self, later: &[Later]) -> Checked {
        for Later { scene, fates, after, restart, .. } in later {
            for more in &restart.more {
                let told = || match &more.ack {
                    Ok(ack) => format!("{:?} -> {ack:?}", more.op),
                    Err(why) => format!("{:?} ended the process: {why}", more.op),
                };
                let story = || scene.story(fates.as_ref()).then(restart.words()).then(told());
                let judged = self.protocol.judge_operation(after, &more.op, more.ack.as_ref().ok());
                let model = judged.map_err(|why| story().broken(String::new(), why))?;
                for next in &more.ends {
                    self.find(&model, &next.outcome, || story().second(&next.crash))?;
                }
            }
        }
        Ok(())
    }

    /// The model after a recovery.
    fn find(&self, model: &Model, outcome: &Outcome, story: impl FnOnce() -> Failure) -> Checked<Model> {
        match outcome {
            Err(why) => Err(story().refused(why)),
            Ok(found) => {
                let judged = self.protocol.judge_recovery(model, found);
                judged.map_err(|why| story().broken(format!("{:?}", found.shown), why))
            }
        }
    }

    /// The model after an operation.
    fn after(&self, model: &Model, op: &Shown, ack: Option<&Shown>, steps: &[String]) -> Checked<Model> {
        self.protocol.judge_operation(model, op, ack).map_err(|why| Failure::after(steps).broken(String::new(), why))
    }
}

impl Scene {
    fn story(&self, fates: Option<&Fates>) -> Failure {
        Failure { crash: Some(Crash::new(&self.disk, fates, &self.place)), ..Failure::after(&self.steps) }
    }
}

impl Restart {
    fn words(&self) -> String {
        match &self.outcome {
            Ok(found) => format!("the recovery read back {:?}", found.shown),
            Err(why) => format!("the recovery ended: {why}"),
        }
    }
}

/// Builders for a failure, starting from the steps that led to it.
impl Failure {
    fn after(steps: &[String]) -> Failure {
        let then = Vec::new();
        let found = String::new();
        let why = String::new();
        Failure { steps: steps.to_vec(), crash: None, then, second: None, found, why }
    }

    fn then(mut self, what: String) -> Failure {
        self.then.push(what);
        self
    }

    fn second(self, crash: &Crash) -> Failure {
        Failure { second: Some(crash.clone()), ..self }
    }

    fn refused(self, why: &Abort) -> Box<Failure> {
        self.broken(why.to_string(), "the recovery failed, although the only faults were crashes".to_owned())
    }

    fn broken(self, found: String, why: String) -> Box<Failure> {
        Box::new(Failure { found, why, ..self })
    }
}
