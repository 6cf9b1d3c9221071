// The file that each child starts from: a page with the stub, and a page with the program's vDSO.
// The stub uses no stack. It is woken through descriptor 0, answers through 1, and finds its orders in `Control`.

.pushsection .rodata.stormproof_stub, "a"
.balign 16
.globl {IMAGE}
.hidden {IMAGE}
{IMAGE}:

.macro stub_header kind, entry, segments
    .byte 0x7f, 0x45, 0x4c, 0x46, 2, 1, 1, 0
    .quad 0
    .short \kind, 62
    .long 1
    .quad \entry, 64, 0
    .long 0
    .short 64, 56, \segments, 0, 0, 0
.endm

.macro stub_segment kind, flags, offset, address, len, alignment
    .long \kind, \flags
    .quad \offset, \address, \address, \len, \len, \alignment
.endm

.Lstub:
    stub_header 2, {STUB}+.Lentry-.Lstub, 2
    stub_segment 1, 5, 0, {STUB}, 2*{PAGE}, {PAGE}
    stub_segment 0x6474e551, 6, 0, 0, 0, 16   // PT_GNU_STACK

.Lentry:
    movabs rbx, {CONTROL}
    mov eax, 9                      // mmap descriptor 2
    mov rdi, rbx
    mov esi, {CONTROL_BYTES}
    mov edx, 3                      // PROT_READ | PROT_WRITE
    mov r10d, 0x11                  // MAP_SHARED | MAP_FIXED
    mov r8d, 2
    xor r9d, r9d
    syscall
    jmp .Lwait

// The handler of all signals. It counts single steps itself.
.org .Lstub + {HANDLER}
    movabs rbx, {CONTROL}
    cmp edi, 5                      // SIGTRAP
    jne .Lstop
    cmp dword ptr [rsi + 8], 2      // TRAP_TRACE
    jne .Lstop
    cmp qword ptr [rbx + {STEPS}], 0
    je .Lstop
    dec qword ptr [rbx + {STEPS}]
    jmp .Lreturn
.Lstop:
    mov [rbx + {FRAME}], rdx
    rdfsbase rax
    mov [rbx + {THREAD_POINTER}], rax
.Lanswer:
    mov eax, 1                      // write
    mov edi, 1
    lea rsi, [rbx + {TOKEN}]
    mov edx, 1
    syscall
.Lwait:
    xor eax, eax                    // read
    xor edi, edi
    lea rsi, [rbx + {TOKEN}]
    mov edx, 1
    syscall
    cmp rax, 1
    jne .Lexit
    mov r13, [rbx + {COUNT}]
    test r13, r13
    jz .Lresume
    lea r12, [rbx + {CALLS}]
.Lcall:
    mov rax, [r12]
    mov rdi, [r12 + 8]
    mov rsi, [r12 + 16]
    mov rdx, [r12 + 24]
    mov r10, [r12 + 32]
    mov r8, [r12 + 40]
    mov r9, [r12 + 48]
    mov r14, rax
    syscall
    xor r14, 56                     // clone has returned 0
    or r14, rax
    jz .Lchild
    mov [r12], rax
    add r12, 56
    dec r13
    jnz .Lcall
    jmp .Lanswer

// A copy gets its own pipes from descriptors 2 and 3.
.Lchild:
    mov eax, 33                     // dup2
    mov edi, 2
    xor esi, esi
    syscall
    mov eax, 33
    mov edi, 3
    mov esi, 1
    syscall
    jmp .Lwait

.Lresume:
    mov rax, [rbx + {THREAD_POINTER}]
    wrfsbase rax
    mov rdx, [rbx + {FRAME}]
    test rdx, rdx
    jnz .Lreturn
    ud2                             // Linux writes the first frame.
.Lreturn:
    mov rsp, rdx
    mov eax, 15                     // rt_sigreturn
    syscall

// The simulator is gone.
.Lexit:
    mov eax, 231                    // exit_group
    xor edi, edi
    syscall

// Without a vDSO, older Go reads the real clock through the vsyscall page, which nothing traps.
.org .Lstub + {PAGE}
.Lvdso:
    stub_header 3, 0, 2
    stub_segment 1, 5, 0, 0, {PAGE}, {PAGE}
    stub_segment 2, 4, .Ldynamic-.Lvdso, .Ldynamic-.Lvdso, .Lsymbols-.Ldynamic, 8
.Ldynamic:
    .quad 4, .Lhash - .Lvdso                    // DT_HASH
    .quad 5, .Lnames - .Lvdso                   // DT_STRTAB
    .quad 6, .Lsymbols - .Lvdso                 // DT_SYMTAB
    .quad 10, .Lclock_gettime - .Lnames         // DT_STRSZ
    .quad 11, 24                                // DT_SYMENT
    .quad 14, .Lname_file - .Lnames             // DT_SONAME
    .quad 0x6ffffff0, .Lversions - .Lvdso       // DT_VERSYM
    .quad 0x6ffffffc, .Ldefinitions - .Lvdso    // DT_VERDEF
    .quad 0x6ffffffd, 2                         // DT_VERDEFNUM
    .quad 0, 0
.Lsymbols:
    .zero 24
.irp function, clock_gettime, gettimeofday, time, getcpu
    .long .Lname_\function - .Lnames
    .short 0x12, 1                              // a global function
    .quad .L\function - .Lvdso, 0
.endr
.Lhash:
    .long 1, 5, 1, 0, 2, 3, 4, 0                // one bucket, whose chain has all symbols
.Ldefinitions:
    .short 1, 1, 1, 1
    .long 0x0deebfa1, 20, 28, .Lname_file - .Lnames, 0
    .short 1, 0, 2, 1
    .long 0x03ae75f6, 20, 0, .Lname_version - .Lnames, 0
.Lversions:
    .short 0, 2, 2, 2, 2
.Lnames:
    .byte 0
.Lname_file:
    .asciz "linux-vdso.so.1"
.Lname_version:
    .asciz "LINUX_2.6"
.irp function, clock_gettime, gettimeofday, time, getcpu
.Lname_\function:
    .asciz "__vdso_\function"
.endr

// Leaves the seconds of the clock at r8 in rax and its nanoseconds in rdx, or makes the call in eax.
// The count passes through a register, so that a loop around this is not taken for a cycle.
.macro stub_read_clock
    movabs rcx, {CONTROL}
    dec qword ptr [rcx + {READINGS}]
    js .Ltrap
    mov r9, [rcx + {READINGS}]
    mov rax, [rcx + r8]
    imul rdx, r9, {READING}
    sub rax, rdx
    xor edx, edx
    mov ecx, 1000000000
    div rcx
.endm

.Lclock_gettime:
    mov eax, 228
    mov r8d, {WALL}
    test edi, edi                   // CLOCK_REALTIME
    jz .Lknown_clock
    cmp edi, 5                      // CLOCK_REALTIME_COARSE
    je .Lknown_clock
    mov r8d, {MONOTONIC}
    cmp edi, 1                      // CLOCK_MONOTONIC
    je .Lknown_clock
    lea ecx, [rdi - 4]              // CLOCK_MONOTONIC_RAW, CLOCK_MONOTONIC_COARSE and CLOCK_BOOTTIME
    cmp ecx, 3
    ja .Ltrap
.Lknown_clock:
    stub_read_clock
    mov [rsi], rax
    mov [rsi + 8], rdx
    xor eax, eax
    ret
.Lgettimeofday:
    mov eax, 96
    mov r8d, {WALL}
    test rsi, rsi
    jz .Lno_zone
    mov qword ptr [rsi], 0
.Lno_zone:
    test rdi, rdi
    jz .Ltrap
    stub_read_clock
    mov [rdi], rax
    mov eax, edx
    xor edx, edx
    mov ecx, 1000
    div ecx
    mov [rdi + 8], rax
    xor eax, eax
    ret
.Ltime:
    mov eax, 201
    mov r8d, {WALL}
    test rdi, rdi
    jnz .Ltrap
    stub_read_clock
    ret
.Lgetcpu:
    mov eax, 309
.Ltrap:
    syscall
    ret
.org .Lvdso + {PAGE}
.popsection
