//! Keeps a released service's types when its successor handles more messages.

/// Declares a service that hands everything to another one. Both have the module's `Config`, and the same timers.
#[doc(hidden)]
#[macro_export]
macro_rules! forward {
    ($old:ident => $new:ident, $heard:ident => $input:ident { $($variant:ident),+ }) => {
        $crate::forward!($old => $new, $heard, |heard| match heard { $($heard::$variant(it) => $input::$variant(it)),+ });
    };
    ($old:ident => $new:ident, $heard:ty, $convert:expr) => {
        #[doc = concat!("A [`", stringify!($new), "`] that receives only the messages of 0.1.0.")]
        #[derive(Clone, Debug)]
        pub struct $old($new);

        impl $crate::Service for $old {
            type Config = Config;
            type Heard = $heard;
            type Timer = <$new as $crate::Service>::Timer;

            fn boot(config: &std::sync::Arc<Config>, ctx: &mut $crate::Ctx<'_, Self>) -> ::core::result::Result<Self, $crate::contract::Halt> {
                $new::boot(config, &mut ctx.lend()).map($old)
            }

            fn hear(&mut self, heard: $heard, ctx: &mut $crate::Ctx<'_, Self>) -> ::core::result::Result<(), $crate::contract::Halt> {
                let convert: fn($heard) -> _ = $convert;
                self.0.hear(convert(heard), &mut ctx.lend())
            }

            fn wake(&mut self, timer: Self::Timer, ctx: &mut $crate::Ctx<'_, Self>) -> ::core::result::Result<(), $crate::contract::Halt> {
                self.0.wake(timer, &mut ctx.lend())
            }
        }
    };
}
