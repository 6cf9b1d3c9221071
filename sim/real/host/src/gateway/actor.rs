//! The actor in front of an outside service. Handlers must not wait, so it hands each request to a thread, and the thread
//! reports back through the process's [`ProcessHandle`](crate::ProcessHandle).

use crate::work_beside;
use contract::Halt;
use tokio::sync::mpsc::{Receiver, Sender};

/// Declares the actor `Gateway` and its `Inbox`, in a module that has its `Config`.
///
/// ```ignore
/// gateway! {
///     thread streams: Work, room OPEN_MAX, runs serve {
///         /// A request.
///         Asked(Asked<Request>) => Work::Request,
///     }
///     reports {
///         /// From its own thread.
///         Done(Done) => tell,
///     }
/// }
/// ```
///
/// Each thread runs `async fn serve(Config, Requests<Work>)`. If `room` requests wait for it, further ones are dropped, and
/// their senders repeat them. Reports go to `fn tell(&mut Gateway, Done, &mut Context) -> Result<(), Halt>`, but only those
/// from the process itself. After them, `state NAME: TYPE = VALUE;` adds a field, and `at boot FACT;` emits a fact.
#[macro_export]
macro_rules! gateway {
    (
        $(thread $thread:ident: $work:ty, room $room:expr, runs $serve:path {
            $($(#[$request_doc:meta])* $request:ident($asked:ty) $(=> $into_work:path)?,)+
        })+
        reports { $($(#[$report_doc:meta])* $report:ident($done:ty) => $tell:path,)+ }
        $(state $field:ident: $state:ty = $initial:expr;)*
        $(at boot $fact:expr;)?
    ) => {
        ::contract::inbox! {
            /// All messages to the process.
            pub enum Inbox {
                $($($(#[$request_doc])* $request($asked),)+)+
                $($(#[$report_doc])* $report($done),)+
            }
        }

        /// The process.
        #[derive(Clone, Debug)]
        pub struct Gateway {
            $($thread: $crate::gateway::Worker<$work>,)+
            $($field: $state,)*
        }

        impl ::contract::Actor for Gateway {
            type Config = Config;
            type Inbox = Inbox;
            type Timer = ();

            fn boot(config: &Config, ctx: &mut ::contract::Context<'_, Self>) -> ::core::result::Result<Self, ::contract::Halt> {
                let bytes_max = ctx.message_bytes_max();
                $(let $thread =
                    $crate::gateway::Worker::start(stringify!($thread), $room, bytes_max, config.clone(), $serve)?;)+
                $(ctx.mark($fact);)?
                Ok(Gateway { $($thread,)+ $($field: $initial,)* })
            }

            fn on_message(
                &mut self,
                from: ::contract::ProcessId,
                message: Inbox,
                ctx: &mut ::contract::Context<'_, Self>,
            ) -> ::core::result::Result<(), ::contract::Halt> {
                match message {
                    $($(Inbox::$request(asked) => self.$thread.offer($($into_work)?(asked)),)+)+
                    // Any process could send a report.
                    _ if from != ctx.me() => {}
                    $(Inbox::$report(done) => $tell(self, done, ctx)?,)+
                }
                Ok(())
            }

            fn on_timer(&mut self, (): (), _: &mut ::contract::Context<'_, Self>) -> ::core::result::Result<(), ::contract::Halt> {
                unreachable!("a gateway sets no timer")
            }
        }
    };
}

/// The actor's end of the queue to a thread. Used by [`gateway!`](crate::gateway!).
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct Worker<R>(Sender<R>);

impl<R: Send + 'static> Worker<R> {
    pub fn start<C: Send + 'static, F: Future<Output = ()>>(
        name: &str,
        room: usize,
        message_bytes_max: usize,
        config: C,
        serve: impl FnOnce(C, Requests<R>) -> F + Send + 'static,
    ) -> Result<Self, Halt> {
        work_beside(name, room, move |waiting| serve(config, Requests { waiting, message_bytes_max })).map(Worker)
    }

    pub fn offer(&self, request: R) {
        drop(self.0.try_send(request));
    }
}

/// The requests that wait for a thread of a [`gateway!`](crate::gateway!).
#[derive(Debug)]
pub struct Requests<R> {
    waiting: Receiver<R>,
    /// The longest message that the process can send.
    pub message_bytes_max: usize,
}

impl<R> Requests<R> {
    /// The next request; `None` once the process is gone.
    pub async fn recv(&mut self) -> Option<R> {
        self.waiting.recv().await
    }
}
