//! The processor that executables see: x86-64-v3 with AES, as far as the real one has that, and without `RDRAND`.
//!
//! So libraries choose the same code on most machines. The leaves are those of Intel's manual, volume 2A.

use std::arch::x86_64::{__cpuid_count, CpuidResult};

const VENDOR: [&[u8; 4]; 3] = [b"Genu", b"ineI", b"ntel"];
const HASWELL: u32 = 0x0003_06c3;
const XSAVE_LEAF: u32 = 0xd;
const EXTENDED: u32 = 0x8000_0000;

const fn bits(numbers: &[u32]) -> u32 {
    match numbers {
        [] => 0,
        [first, rest @ ..] => 1 << *first | bits(rest),
    }
}

/// SSE3, PCLMULQDQ, SSSE3, FMA, CMPXCHG16B, SSE4.1, SSE4.2, MOVBE, POPCNT, AES, XSAVE, OSXSAVE, AVX and F16C.
const FEATURES_C: u32 = bits(&[0, 1, 9, 12, 13, 19, 20, 22, 23, 25, 26, 27, 28, 29]);
/// FPU, TSC, CMPXCHG8B, CMOV, CLFLUSH, MMX, FXSR, SSE and SSE2.
const FEATURES_D: u32 = bits(&[0, 4, 8, 15, 19, 23, 24, 25, 26]);
/// BMI1, AVX2 and BMI2.
const STRUCTURED_B: u32 = bits(&[3, 5, 8]);
/// LAHF and LZCNT; SYSCALL, NX, RDTSCP and long mode.
const EXTENDED_C: u32 = bits(&[0, 5]);
const EXTENDED_D: u32 = bits(&[11, 20, 27, 29]);

pub fn answer(leaf: u32, part: u32) -> CpuidResult {
    let none = CpuidResult { eax: 0, ebx: 0, ecx: 0, edx: 0 };
    let real = || __cpuid_count(leaf, part);
    let [ebx, edx, ecx] = VENDOR.map(|letters| u32::from_le_bytes(*letters));
    match (leaf, part) {
        (0, _) => CpuidResult { eax: XSAVE_LEAF, ebx, ecx, edx },
        // One logical processor, with cache lines of 64 bytes.
        (1, _) => CpuidResult { eax: HASWELL, ebx: 0x1_0800, ecx: real().ecx & FEATURES_C, edx: FEATURES_D },
        // The descriptors of two caches of 32 KiB, one of 2 MiB and one of 8 MiB.
        (2, _) => CpuidResult { eax: 1, edx: 0x4b7d_302c, ..none },
        // The same caches, by type and level, ways and sets.
        (4, 0..4) => {
            let [eax, ways, sets] =
                [[0x121, 8, 64], [0x122, 8, 64], [0x143, 8, 4096], [0x163, 16, 8192]][part as usize];
            CpuidResult { eax, ebx: (ways - 1) << 22 | 0x3f, ecx: sets - 1, edx: 0 }
        }
        (7, 0) => CpuidResult { ebx: real().ebx & STRUCTURED_B, ..none },
        // `XSAVE` needs room for the real registers.
        (XSAVE_LEAF, 0 | 2) => real(),
        (EXTENDED, _) => CpuidResult { eax: EXTENDED + 1, ..none },
        (0x8000_0001, _) => CpuidResult { ecx: real().ecx & EXTENDED_C, edx: EXTENDED_D, ..none },
        _ => none,
    }
}
