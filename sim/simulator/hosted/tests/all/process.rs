//! What one process has: statics, threads, clocks and random numbers.

use crate::harness::{alone, ended, said, say};
use facade::hosted::Sim;
use kernel::FaultKind;
use scenario::engine::End;
use std::collections::{BTreeSet, HashSet};
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Condvar, Mutex, mpsc};
use std::time::{Duration, Instant, SystemTime};

/// What was said over some seeds. Each seed must say the same twice, on different real threads.
fn outcomes(sim: fn() -> Sim) -> BTreeSet<Vec<String>> {
    let all = move || (0..20).map(|seed| said(&sim(), seed)).collect::<Vec<_>>();
    let other = std::thread::spawn(all);
    let here = all();
    assert_eq!(here, other.join().unwrap());
    here.into_iter().collect()
}

#[test]
fn each_node_and_each_restart_has_fresh_statics() {
    static STARTS: AtomicU32 = AtomicU32::new(0);
    STARTS.store(7, Relaxed);
    let sim = Sim::new().servers("server", 2, || say(STARTS.fetch_add(1, Relaxed)));
    let sim = sim.nodes(1, hosted::client("client", "waits", || std::thread::sleep(Duration::from_secs(20))));
    let sim = sim.faults([FaultKind::ProcessCrash]);
    let starts: Vec<String> = (0..10).flat_map(|seed| said(&sim, seed)).collect();
    assert!(starts.len() > 20 && starts.iter().all(|start| start == "0"), "{starts:?}");
    assert_eq!(STARTS.load(Relaxed), 7);
}

#[test]
fn a_process_has_its_own_name_and_environment() {
    let program =
        || say((std::env::args().collect::<Vec<_>>(), std::env::vars().count(), hosted::node(), hosted::nodes("idle")));
    assert_eq!(said(&alone(program), 0), [r#"(["program-0"], 0, "program-0", ["idle-0"])"#]);
}

#[test]
fn every_source_of_chance_follows_the_seed() {
    async fn select() {
        let mut picks = 0_u32;
        for _ in 0..32 {
            picks = picks << 1 | tokio::select! { () = async {} => 0, () = async {} => 1 };
        }
        say((picks, tokio::spawn(async { tokio::task::id() }).await.unwrap()));
    }
    assert_eq!(outcomes(|| alone(select)).len(), 20);
    assert_eq!(outcomes(|| alone(|| say((0..20).collect::<HashSet<_>>()))).len(), 20);
    assert!(outcomes(|| alone(|| say(SystemTime::now()))).len() > 1);
}

#[test]
fn sleep_takes_virtual_time() {
    async fn sleeper() {
        for millis in [1, 7, 5_000] {
            let start = Instant::now();
            tokio::time::sleep(Duration::from_millis(millis)).await;
            std::thread::sleep(Duration::from_millis(millis));
            // As on Linux, tokio rounds up twice.
            say((2 * millis..=2 * millis + 2).contains(&(start.elapsed().as_millis() as u64)));
        }
    }
    assert_eq!(said(&alone(sleeper), 0), ["true"; 3]);
}

#[test]
fn time_passes_for_a_thread_that_only_watches_the_clock_or_yields() {
    async fn watcher() {
        let start = Instant::now();
        while start.elapsed() < Duration::from_secs(1) {}
        let sleep = tokio::spawn(tokio::time::sleep(Duration::from_secs(1)));
        while !sleep.is_finished() {
            tokio::task::yield_now().await;
        }
        say(start.elapsed().as_secs());
    }
    assert_eq!(said(&alone(watcher), 0), ["2"]);
}

#[test]
fn the_seed_orders_threads() {
    fn race() {
        let (sender, receiver) = mpsc::channel();
        for (number, sender) in std::iter::repeat_n(sender, 3).enumerate() {
            std::thread::spawn(move || sender.send(number));
        }
        say(receiver.iter().collect::<Vec<_>>());
    }
    assert!(outcomes(|| alone(race)).len() >= 5);
}

#[test]
fn threads_have_locks_timeouts_and_destructors() {
    struct Farewell;
    impl Drop for Farewell {
        fn drop(&mut self) {
            say("dropped");
        }
    }
    thread_local!(static LAST: Farewell = const { Farewell });
    fn program() {
        let shared = Arc::new((Mutex::new(false), Condvar::new()));
        let other = Arc::clone(&shared);
        let thread = std::thread::spawn(move || {
            LAST.with(|_| std::thread::sleep(Duration::from_secs(2)));
            *other.0.lock().unwrap() = true;
            other.1.notify_one();
        });
        let (guard, waited) = shared.1.wait_timeout(shared.0.lock().unwrap(), Duration::from_secs(1)).unwrap();
        say(waited.timed_out());
        drop(shared.1.wait_while(guard, |is_set| !*is_set).unwrap());
        thread.join().unwrap();
        say("joined");
    }
    assert_eq!(outcomes(|| alone(program)), [["true", "\"dropped\"", "\"joined\""].map(String::from).to_vec()].into());
}

#[test]
fn a_multi_thread_runtime_repeats_its_runs() {
    #[tokio::main]
    async fn main() {
        let mut tasks = tokio::task::JoinSet::new();
        for number in 0..6 {
            tasks.spawn(async move { tokio::task::spawn_blocking(move || number).await.unwrap() });
        }
        say(tasks.join_all().await);
    }
    let orders = outcomes(|| alone(main));
    assert!(orders.len() > 1, "{orders:?}");
}

#[test]
fn the_seed_interleaves_blocking_tasks_at_their_system_calls() {
    #[tokio::main]
    async fn main() {
        let mut tasks = tokio::task::JoinSet::new();
        for number in 0..6 {
            tasks.spawn_blocking(move || std::fs::write(number.to_string(), "text").map(|()| number).unwrap());
        }
        say(tasks.join_all().await);
    }
    let orders = outcomes(|| alone(main));
    assert!(orders.len() > 10, "{orders:?}");
}

#[test]
fn inline_system_calls_are_simulated_and_keep_the_registers() {
    fn program() {
        let values = std::hint::black_box([1.5_f64, 2.5, 3.5]);
        let sum = values.iter().map(|value| value * f64::from(rustix::process::getuid().as_raw())).sum::<f64>();
        say((sum, rustix::system::uname().nodename()));
    }
    assert_eq!(said(&alone(program), 0), [r#"(7500.0, "program-0")"#]);
}

#[test]
fn rustix_learns_the_sizes_of_pages_and_ticks() {
    let program = || say([rustix::param::page_size() as u64, rustix::param::clock_ticks_per_second()]);
    assert_eq!(said(&alone(program), 0), ["[4096, 100]"]);
}

#[test]
fn tracing_events_with_a_fact_become_facts() {
    let program = || {
        tracing::info!(key = 1, "no fact");
        std::thread::spawn(|| tracing::debug!(fact = "shop.opened", keys = ?[1, 2], key = 3, name = "a"))
            .join()
            .unwrap();
    };
    let facts: Vec<String> = ended(&alone(program), 0).history.iter().map(|seen| seen.mark.to_string()).collect();
    let facts: Vec<&String> = facts.iter().filter(|fact| fact.contains("key")).collect();
    assert_eq!(facts, [r#"shop.opened keys=[1 2] key=3 name="a""#]);
}

#[test]
fn a_function_gets_its_configuration() {
    component::config! {
        struct Config {
            requests: u64 = share(),
            node: String = node(),
        }
    }
    let sim = alone(async |config: Config| say((config.requests, config.node))).with("limits = { requests = 5 }");
    assert_eq!(said(&sim, 0), [r#"(5, "program-0")"#]);
}

#[test]
fn a_run_waits_for_every_client() {
    let sim = alone(|| ()).nodes(1, hosted::client("stuck", "never returns", std::future::pending::<()>));
    assert_eq!(ended(&sim, 0).end, End::NotConverged);
}

#[test]
fn a_server_that_returns_an_error_is_restarted() {
    let sim = Sim::new().servers("server", 1, || Err::<(), _>("no luck"));
    let sim = sim.nodes(1, hosted::client("client", "waits", || std::thread::sleep(Duration::from_secs(10))));
    let history = ended(&sim, 0).history;
    assert!(history.iter().filter(|seen| seen.mark.text("why") == Some("\"no luck\"")).count() > 1);
}

#[test]
fn the_seed_orders_the_tasks_whose_packets_arrive_together() {
    async fn server() -> hosted::Result {
        for port in 1..=4 {
            let socket = tokio::net::UdpSocket::bind(("0.0.0.0", port)).await?;
            tokio::spawn(async move { socket.recv(&mut [0]).await.map(|_| say(port)) });
        }
        std::future::pending().await
    }
    fn client() {
        let socket = std::net::UdpSocket::bind("0.0.0.0:0").unwrap();
        std::thread::sleep(Duration::from_secs(1));
        for port in 1..=4 {
            assert_eq!(socket.send_to(&[0], ("server", port)).unwrap(), 1);
        }
        std::thread::sleep(Duration::from_secs(1));
    }
    // The network keeps their order.
    let sim = || alone(client).server("server", server).with("[network]\nlatency = \"5ms..5ms\"");
    assert!(outcomes(sim).len() > 3);
}

#[test]
fn a_program_runs_beside_ordinary_actors() {
    #[derive(Clone, Debug)]
    struct Actor;
    #[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
    struct Hello;
    contract::message!(Hello = "test.hello/1");
    contract::inbox! { enum Inbox { Hello(Hello) } }
    type Handled = Result<(), contract::Halt>;
    impl contract::Actor for Actor {
        type Config = Arc<()>;
        type Inbox = Inbox;
        type Timer = ();
        fn boot(_: &Arc<()>, ctx: &mut contract::Context<'_, Self>) -> Result<Self, contract::Halt> {
            ctx.send(ctx.addr(), Hello);
            Ok(Actor)
        }
        fn on_message(
            &mut self,
            _: contract::ProcessId,
            hello: Inbox,
            ctx: &mut contract::Context<'_, Self>,
        ) -> Handled {
            let Inbox::Hello(hello) = hello;
            ctx.mark(contract::mark!("test.said", what = format!("{hello:?}")));
            Ok(())
        }
        fn on_timer(&mut self, (): (), _: &mut contract::Context<'_, Self>) -> Handled {
            Ok(())
        }
    }
    component::roles! { system "actor": "greets itself" { "main" = Actor } }
    let program = || say(std::net::TcpStream::connect("actor:80").map(drop).map_err(|error| error.kind()));
    let sim = alone(program).nodes(1, roles()[0]).with("limits = { liveness = \"300s\" }");
    let scenario::engine::End::Panicked(caught) = crate::harness::ended(&sim, 0).end else {
        panic!("the call was not refused")
    };
    assert!(caught.message.starts_with("program-0 connects to actor-0, but simulated actors have no sockets"));
    let (registry, keep) = (sim.registry(), scenario::run::Keep::LITTLE);
    let scenario = scenario::Scenario::parse("test.toml", &sim.scenario(), &registry).unwrap();
    assert_eq!(scenario.run(&registry, 0, keep).unwrap().verdict.blame(), Some(scenario::Blame::Simulator));
    let sim = alone(|| std::thread::sleep(Duration::from_secs(9))).nodes(1, roles()[0]);
    assert_eq!(said(&sim, 0), ["Hello"]);
}

#[test]
fn an_instrumented_process_counts_in_its_host() {
    probe::start(1);
    let program = || {
        probe::hit(0);
        std::thread::spawn(|| probe::hit(0)).join().unwrap();
    };
    ended(&alone(program), 0);
    // Liveness checks repeat the program.
    assert!(matches!(probe::totals()[..], [count] if count >= 2 && count % 2 == 0));
}

#[test]
fn the_programs_own_subscriber_gets_its_spans_and_events_and_filters_no_fact() {
    fn program() {
        let file = Mutex::new(std::fs::File::create("log").unwrap());
        tracing::info!("before");
        let subscriber = tracing_subscriber::fmt().with_env_filter("shop=debug").with_ansi(false).without_time();
        subscriber.with_writer(file).init();
        let span = tracing::debug_span!(target: "shop", "order", id = 7).in_scope(tracing::Span::current);
        std::thread::spawn(move || span.in_scope(|| tracing::debug!(target: "shop", "paid"))).join().unwrap();
        tracing::info!("filtered");
        tracing::info!(fact = "test.said", what = std::fs::read_to_string("log").unwrap());
    }
    assert_eq!(said(&alone(program), 0), ["DEBUG order{id=7}: shop: paid\n"]);
}

#[test]
fn a_scoped_subscriber_hides_no_fact_either() {
    use tracing::instrument::WithSubscriber;
    fn report(what: &str) {
        tracing::info!(fact = "test.said", what);
    }
    async fn program() {
        report("before");
        let file = Mutex::new(std::fs::File::create("log").unwrap());
        let subscriber = tracing_subscriber::fmt().with_env_filter("shop=debug").with_ansi(false).without_time();
        let work = async {
            tokio::task::yield_now().await;
            tracing::debug_span!(target: "shop", "order").in_scope(|| tracing::debug!(target: "shop", "paid"));
            tracing::dispatcher::with_default(&tracing::Dispatch::none(), || report("muted"));
            report("filtered");
        };
        work.with_subscriber(subscriber.with_writer(file).finish()).await;
        tracing::debug!(target: "shop", "after");
        report(&std::fs::read_to_string("log").unwrap());
    }
    assert_eq!(said(&alone(program), 0), ["before", "muted", "filtered", "DEBUG order: shop: paid\n"]);
}

#[test]
fn a_program_can_downcast_its_subscribers() {
    fn report() {
        let is_found = tracing::dispatcher::get_default(|own| own.is::<tracing_subscriber::Registry>());
        tracing::info!(fact = "test.said", what = is_found.to_string());
    }
    async fn program() {
        report();
        tracing::subscriber::with_default(tracing_subscriber::fmt().finish(), report);
        tracing_subscriber::fmt().init();
        tokio::task::yield_now().await;
        report();
    }
    assert_eq!(said(&alone(program), 0), ["false", "true", "true"]);
}
