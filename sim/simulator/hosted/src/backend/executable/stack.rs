//! The call stack of an executable's thread, as positions in the files of this machine.

use super::context::Context;
use crate::abi::remote::Remote;
use kernel::Origin;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Which files the code of a process comes from.
#[derive(Clone, Default)]
pub(super) struct CodeMap(Vec<Code>);

#[derive(Clone)]
#[cfg_attr(not(feature = "lines"), expect(dead_code, reason = "only `symbols` reads it"))]
struct Code {
    memory: Range<usize>,
    path: PathBuf,
    offset: usize,
}

impl CodeMap {
    pub fn add(&mut self, memory: Range<usize>, path: &Path, offset: usize) {
        self.0.retain(|code| code.memory.end <= memory.start || memory.end <= code.memory.start);
        self.0.push(Code { memory, path: path.to_owned(), offset });
    }
}

/// Valid until the thread runs again.
#[cfg_attr(not(feature = "lines"), expect(dead_code, reason = "only `symbols` reads it"))]
pub(super) struct Stack {
    /// `rip`, `rsp` and `rbp`.
    registers: [usize; 3],
    memory: Remote,
    code: Arc<CodeMap>,
}

impl Stack {
    pub fn new(context: &Context, memory: &Remote, code: &Arc<CodeMap>) -> Stack {
        // A line is looked up just before each address. Only a call has already passed its instruction.
        let instruction = context[libc::REG_RIP].wrapping_add((context.cause().signal != libc::SIGSYS).into());
        Stack {
            registers: [instruction, context[libc::REG_RSP], context[libc::REG_RBP]],
            memory: memory.clone(),
            code: Arc::clone(code),
        }
    }

    #[cfg(not(feature = "lines"))]
    #[expect(clippy::unused_self, reason = "without symbols a stack tells nothing")]
    pub fn walk(&self) -> Origin {
        Origin::default()
    }

    #[cfg(feature = "lines")]
    pub fn walk(&self) -> Origin {
        use super::symbols::{Frame, Module};
        const FRAMES_MAX: usize = 32;
        let [instruction, stack_pointer, frame_pointer] = self.registers;
        let mut next = Some(Frame { instruction, stack_pointer, frame_pointer });
        let mut positions = Vec::new();
        while let Some(frame) = next.filter(|_| positions.len() < FRAMES_MAX) {
            let inside = frame.instruction.wrapping_sub(1);
            let Some(code) = self.code.0.iter().find(|code| code.memory.contains(&inside)) else { break };
            let module = Module::of(&code.path);
            let Some(address) = module.address_of(inside - code.memory.start + code.offset) else { break };
            positions.push(module.position(address));
            next = module.caller(address, frame, &self.memory).filter(|it| it.stack_pointer > frame.stack_pointer);
        }
        Origin(positions.into())
    }
}
