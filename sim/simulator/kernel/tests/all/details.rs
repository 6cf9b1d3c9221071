//! Pairs of runs that have one fingerprint, and that their details tell apart.

use crate::probe::Note;
use crate::scripted::{self, Scripted};
use contract::plan::Directory;
use contract::{Context, DiskError, Duration, File, Halt, Open, ProcessId, Time, mark};
use kernel::Settings;
use std::sync::Arc;

/// Runs the script with 0 and with 1.
#[track_caller]
fn assert_told_apart(
    script: impl Fn(&mut Context<'_, Scripted>, usize) -> Result<(), Halt> + Clone + Send + Sync + 'static,
) {
    let [mut one, mut same, mut other] = [0, 0, 1].map(|variant| {
        let script = script.clone();
        let mut world = scripted::world(vec![Arc::new(move |ctx| script(ctx, variant))], &Settings::default());
        world.keep_details();
        world.run_until(Time::ZERO + Duration::from_secs(1));
        world
    });
    assert_eq!(one.fingerprint(), other.fingerprint(), "tokens store the fingerprint, so it must not change");
    let digest = one.take_details().digest;
    assert_eq!(digest, same.take_details().digest);
    assert_ne!(digest, other.take_details().digest);
}

#[test]
fn values_types_and_names_in_facts() {
    for pair in [
        [mark!("m", a = false), mark!("m", a = true)],
        [mark!("m", a = 6_u64), mark!("m", a = 7_u64)],
        [mark!("m", a = vec![false]), mark!("m", a = vec![true])],
        [mark!("m", a = vec![vec![6_u64]]), mark!("m", a = vec![vec![7_u64]])],
        [mark!("m", a = false), mark!("m", a = 2_u64)],
        [mark!("m", a = Vec::<u64>::new()), mark!("m", a = 0_u64)],
        [mark!("m", a = 0_u64, b = 0_u64), mark!("m", b = 0_u64, a = 0_u64)],
    ] {
        assert_told_apart(move |ctx, variant| {
            ctx.mark(pair[variant].clone());
            Ok(())
        });
    }
}

#[test]
fn a_flag_after_more_facts_than_are_listed() {
    assert_told_apart(|ctx, variant| {
        for _ in 0..40_000 {
            ctx.mark(mark!("same"));
        }
        ctx.mark(mark!("last", flag = variant == 1));
        Ok(())
    });
}

#[test]
fn the_reason_for_a_halt() {
    assert_told_apart(|_, variant| Err([DiskError::NoSpace, DiskError::Invalid][variant].into()));
}

#[test]
fn the_content_of_a_lost_message() {
    assert_told_apart(|ctx, variant| {
        ctx.send(Directory::known(ProcessId(9)), Note { serial: variant as u64, text: String::new() });
        Ok(())
    });
}

#[test]
fn files_offsets_and_lengths_of_disk_calls() {
    type Call = fn(&mut Context<'_, Scripted>, [File; 2], usize) -> Result<(), DiskError>;
    let calls: [Call; 6] = [
        |ctx, files, variant| ctx.disk().append_all(files[variant], b"x"),
        |ctx, files, variant| ctx.disk().sync(files[variant]),
        |ctx, files, variant| ctx.disk().truncate(files[0], variant as u64),
        |ctx, files, variant| ctx.disk().write_at(files[variant], 0, b"x").map(drop),
        |ctx, files, variant| ctx.disk().write_at(files[0], variant as u64, b"x").map(drop),
        |ctx, files, variant| ctx.disk().read_at(files[0], 0, &mut [0; 8][variant..]).map(drop),
    ];
    for call in calls {
        assert_told_apart(move |ctx, variant| {
            let files = [ctx.disk().open("a", Open::Create)?, ctx.disk().open("b", Open::Create)?];
            Ok(call(ctx, files, variant)?)
        });
    }
}
