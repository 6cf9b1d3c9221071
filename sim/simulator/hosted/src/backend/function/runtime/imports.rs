//! What each function of a shared library means in a copy. A function that is not listed here is refused when called.

use super::wrappers::{checked, numbered, plain, short, zero};
use super::{calendar, format, interfaces, random, streams};
use super::{directories, environment, heap, identity, lookup, signals, start, threads, wrappers};
use std::arch::naked_asm;
use std::ffi::CStr;

/// Further refused functions share the last stub.
pub const STUBS: usize = 1024;
const STUB_BYTES: usize = 10;

pub enum Import {
    /// By our function at this address.
    Replaced(usize),
    /// The original works on nothing but its arguments, and any system call that it makes is trapped.
    Shared,
    Refused,
}

/// Separated by spaces; `*` ends a prefix.
const SHARED: &str = "_Unwind_* __errno_location __ctype_* __stack_chk_fail __libc_current_sigrt* __sched_cpucount \
    memchr memcmp memcpy memmem memmove mempcpy memrchr memset bcmp bzero explicit_bzero rawmemchr __mem* __stp* \
    __strcat_chk __strcpy_chk __strncat_chk __strncpy_chk \
    stpcpy strcasecmp strcat strchr strchrnul strcmp strcpy strcspn strlen strncasecmp strncat strncmp strncpy strnlen \
    strpbrk strrchr strspn strstr strtod strtol strtoll strtoul strtoull __isoc23_strto* atoi atol tolower toupper \
    __vsnprintf bsearch abs labs llabs div ldiv lldiv ffs ffsl ffsll atof atoll strtof strtold strtoimax strtoumax \
    stpncpy strcasestr strsep strtok_r strverscmp strlcat strlcpy memccpy wcslen wmem* basename __xpg_basename dirname \
    isalnum isalpha isblank iscntrl isdigit isgraph islower isprint ispunct isspace isupper isxdigit \
    frexp ldexp modf scalbn copysign difftime initstate_r random_r srandom_r rand_r inet_addr inet_aton gnu_dev_* \
    __cmsg_nxthdr __fdelt_chk __explicit_bzero_chk pthread_barrier* sem_clockwait sem_getvalue \
    strerror_r __xpg_strerror_r gai_strerror gnu_get_libc_version getpagesize uselocale \
    htonl htons ntohl ntohs inet_ntop inet_pton sigaddset sigdelset sigemptyset sigfillset sigismember _setjmp longjmp \
    pthread_attr_destroy pthread_attr_get* pthread_attr_setdetachstate pthread_attr_setguardsize \
    pthread_attr_setstacksize pthread_cond* pthread_mutex* pthread_rwlock* pthread_once pthread_equal pthread_spin_* \
    sem_destroy sem_init sem_post sem_timedwait sem_trywait sem_wait \
    posix_spawnattr_*";

pub fn import(name: &str) -> Import {
    let matches = |entry: &str| entry.strip_suffix('*').map_or(entry == name, |prefix| name.starts_with(prefix));
    // On this platform the functions for large files are the ordinary ones.
    let ordinary = name.trim_suffix("64");
    match [system_call, function, utility, stdio, signals::function].iter().find_map(|table| table(ordinary)) {
        Some(address) => Import::Replaced(address),
        None if SHARED.split_ascii_whitespace().any(matches) => Import::Shared,
        None => Import::Refused,
    }
}

macro_rules! table {
    ($name:expr; $($($names:literal)|+ => $function:expr,)+) => {
        match $name {
            $($($names)|+ => Some($function as *const () as usize),)+
            _ => None,
        }
    };
}

fn system_call(name: &str) -> Option<usize> {
    macro_rules! plain {
        ($($call:ident)+) => {
            [$((stringify!($call), plain::<{ libc::$call }> as *const () as usize)),+]
        };
    }
    let all = plain! {
        SYS_getxattr SYS_lgetxattr SYS_fgetxattr SYS_setxattr SYS_lsetxattr SYS_fsetxattr SYS_listxattr SYS_llistxattr
        SYS_flistxattr SYS_removexattr SYS_lremovexattr SYS_fremovexattr SYS_select SYS_readahead SYS_prlimit64 SYS_times
        SYS_setpriority SYS_sched_setaffinity SYS_sched_getparam SYS_sched_setparam SYS_sched_getscheduler SYS_getcpu
        SYS_sched_setscheduler SYS_sched_get_priority_min SYS_sched_get_priority_max SYS_mlockall SYS_munlockall
        SYS_getgroups SYS_setgroups SYS_getresuid SYS_getresgid SYS_setuid SYS_setgid SYS_getpgrp SYS_getpgid SYS_getsid
        SYS_setsid SYS_chroot SYS_unshare SYS_memfd_create SYS_close_range
        SYS_accept SYS_accept4 SYS_access SYS_bind SYS_chdir SYS_chmod SYS_clock_getres SYS_clock_gettime SYS_close
        SYS_connect SYS_copy_file_range SYS_dup SYS_dup2 SYS_dup3 SYS_epoll_create SYS_epoll_create1 SYS_epoll_ctl
        SYS_epoll_pwait SYS_epoll_wait SYS_fallocate SYS_fchdir SYS_fchmod SYS_fcntl SYS_fdatasync SYS_flock
        SYS_fstat SYS_fstatfs SYS_fsync SYS_ftruncate SYS_getdents64 SYS_getegid SYS_geteuid SYS_getgid SYS_getpeername
        SYS_getpid SYS_getppid SYS_getrandom SYS_getrlimit SYS_getrusage SYS_getsockname SYS_getsockopt SYS_gettid
        SYS_gettimeofday SYS_getuid SYS_ioctl SYS_link SYS_linkat SYS_listen SYS_lseek SYS_lstat SYS_madvise SYS_mkdir
        SYS_mkdirat SYS_mlock SYS_mmap SYS_mprotect SYS_mremap SYS_msync SYS_munlock SYS_munmap SYS_nanosleep SYS_open
        SYS_openat SYS_pause SYS_pipe SYS_pipe2 SYS_poll SYS_ppoll SYS_prctl SYS_preadv SYS_pwritev SYS_read SYS_readlink
        SYS_readlinkat SYS_readv SYS_recvfrom SYS_recvmmsg SYS_recvmsg SYS_rename SYS_renameat SYS_renameat2 SYS_rmdir
        SYS_sched_yield SYS_sendfile SYS_sendmmsg SYS_sendmsg SYS_sendto SYS_setrlimit SYS_setsockopt SYS_shutdown
        SYS_socket SYS_socketpair SYS_splice SYS_stat SYS_statfs SYS_statx SYS_symlink SYS_sync_file_range SYS_sysinfo
        SYS_time SYS_timerfd_create SYS_timerfd_settime SYS_truncate SYS_umask SYS_uname SYS_unlink SYS_unlinkat
        SYS_write SYS_writev
        SYS_chown SYS_creat SYS_fchmodat SYS_fchown SYS_fchownat SYS_lchown SYS_symlinkat SYS_sync SYS_syncfs
        SYS_utimensat SYS_inotify_init SYS_inotify_init1 SYS_inotify_add_watch SYS_inotify_rm_watch SYS_tee SYS_mknod
        SYS_mknodat SYS_timerfd_gettime SYS_setpgid SYS_setreuid SYS_setregid SYS_setresuid SYS_setresgid
    };
    let found = all.iter().find(|(call, _)| &call.trim_suffix("64")["SYS_".len()..] == name);
    found.map(|(_, address)| *address).or(table! { name;
        "_exit" | "exit" => plain::<{ libc::SYS_exit_group }>,
        "clock_nanosleep" => numbered::<{ libc::SYS_clock_nanosleep }>,
        "eventfd" => plain::<{ libc::SYS_eventfd2 }>,
        "faccessat" => plain::<{ libc::SYS_faccessat2 }>,
        "__open_2" | "__open64_2" => plain::<{ libc::SYS_open }>,
        "__openat_2" | "__openat64_2" => plain::<{ libc::SYS_openat }>,
        "__poll_chk" => plain::<{ libc::SYS_poll }>,
        "__pread_chk" | "__pread64_chk" => checked::<{ libc::SYS_pread64 }, 4>,
        "__read_chk" => checked::<{ libc::SYS_read }, 3>,
        "__readlink_chk" => checked::<{ libc::SYS_readlink }, 3>,
        "__recv_chk" => checked::<{ libc::SYS_recvfrom }, 3>,
        "fstatat" => plain::<{ libc::SYS_newfstatat }>,
        "posix_fadvise" => numbered::<{ libc::SYS_fadvise64 }>,
        "pread" => plain::<{ libc::SYS_pread64 }>,
        "preadv2" | "preadv64v2" => wrappers::flagged::<{ libc::SYS_preadv2 }>,
        "pwritev2" | "pwritev64v2" => wrappers::flagged::<{ libc::SYS_pwritev2 }>,
        "pwrite" => plain::<{ libc::SYS_pwrite64 }>,
        "recv" => short::<{ libc::SYS_recvfrom }>,
        "send" => short::<{ libc::SYS_sendto }>,
    })
}

fn function(name: &str) -> Option<usize> {
    table! { name;
        "_Unwind_Backtrace" => start::no_backtrace,
        "_Unwind_RaiseException" => start::raise,
        "__cxa_thread_atexit_impl" => threads::__cxa_thread_atexit_impl,
        "abort" | "__assert_fail" => start::abort,
        "aligned_alloc" | "memalign" => heap::aligned_alloc,
        "calloc" => heap::calloc,
        "closedir" => directories::closedir,
        "dirfd" => directories::dirfd,
        "dlsym" => dlsym,
        "environ" | "__environ" => environment::environ(),
        "fdopendir" => directories::fdopendir,
        "free" => heap::free,
        "freeaddrinfo" => lookup::freeaddrinfo,
        "fstatvfs" => directories::statvfs::<{ libc::SYS_fstatfs }>,
        "futimens" => directories::futimens,
        "getaddrinfo" => lookup::getaddrinfo,
        "getauxval" => identity::getauxval,
        "getcwd" => directories::getcwd,
        "getentropy" => wrappers::getentropy,
        "getenv" | "secure_getenv" => environment::getenv,
        "gethostname" => wrappers::gethostname,
        "isatty" => wrappers::isatty,
        "malloc" => heap::malloc,
        "malloc_usable_size" => heap::malloc_usable_size,
        "mkfifo" => wrappers::mkfifo,
        "opendir" => directories::opendir,
        "posix_fallocate" => wrappers::posix_fallocate,
        "posix_memalign" => heap::posix_memalign,
        "pthread_attr_init" => threads::pthread_attr_init,
        "pthread_create" => threads::pthread_create,
        "pthread_detach" => threads::pthread_detach,
        "pthread_getspecific" => threads::pthread_getspecific,
        "pthread_join" => threads::pthread_join,
        "pthread_key_create" => threads::pthread_key_create,
        "pthread_key_delete" => threads::pthread_key_delete,
        "pthread_self" => threads::pthread_self,
        "pthread_setname_np" => threads::pthread_setname_np,
        "pthread_setspecific" => threads::pthread_setspecific,
        "qsort" => wrappers::qsort,
        "readdir" => directories::readdir,
        "realloc" => heap::realloc,
        "realpath" => directories::realpath,
        "rewinddir" => directories::rewinddir,
        "sched_getaffinity" => wrappers::sched_getaffinity,
        "setenv" => environment::setenv,
        "sleep" => wrappers::sleep,
        "statvfs" => directories::statvfs::<{ libc::SYS_statfs }>,
        "strdup" => heap::strdup,
        "strndup" => heap::strndup,
        "syscall" => wrappers::syscall,
        "sysconf" => wrappers::sysconf,
        "unsetenv" => environment::unsetenv,
        "usleep" => wrappers::usleep,
        // A process ends without exit handlers, and never forks.
        "__cxa_atexit" | "__register_atfork" => zero,
        "__res_init" | "sched_getcpu" | "dl_iterate_phdr" | "dladdr" | "dlerror" => zero,
    }
}

/// Dates, users, interfaces and other small questions.
fn utility(name: &str) -> Option<usize> {
    table! { name;
        "__getcwd_chk" => directories::getcwd,
        "__realpath_chk" => directories::realpath,
        "arc4random_buf" => wrappers::getentropy,
        "freeifaddrs" => interfaces::freeifaddrs,
        "get_nprocs" | "get_nprocs_conf" => wrappers::get_nprocs,
        "getgrgid" => identity::find::<libc::group, false>,
        "getgrgid_r" => identity::find_into::<libc::group, false>,
        "getgrnam" => identity::find::<libc::group, true>,
        "getgrnam_r" => identity::find_into::<libc::group, true>,
        "getifaddrs" => interfaces::getifaddrs,
        "getloadavg" => wrappers::getloadavg,
        "getlogin" => identity::getlogin,
        "getnameinfo" => lookup::getnameinfo,
        "getpriority" => wrappers::getpriority,
        "getpwnam" => identity::find::<libc::passwd, true>,
        "getpwnam_r" => identity::find_into::<libc::passwd, true>,
        "getpwuid" => identity::find::<libc::passwd, false>,
        "getpwuid_r" => identity::find_into::<libc::passwd, false>,
        "gmtime" => calendar::split_shared::<false>,
        "gmtime_r" => calendar::split::<false>,
        "if_indextoname" => interfaces::if_indextoname,
        "if_nametoindex" => interfaces::if_nametoindex,
        "localtime" => calendar::split_shared::<true>,
        "localtime_r" => calendar::split::<true>,
        "mktime" => calendar::join::<true>,
        "nice" => wrappers::nice,
        "pathconf" | "fpathconf" => directories::pathconf,
        "pselect" => wrappers::pselect,
        "pthread_getaffinity_np" => wrappers::sched_getaffinity,
        "rand" | "random" => random::random,
        "remove" => directories::remove,
        "srand" | "srandom" => random::srandom,
        "strerror" => wrappers::strerror,
        "strftime" => calendar::strftime,
        "timegm" => calendar::join::<false>,
        "tzset" | "clock" | "malloc_trim" | "posix_madvise" | "pthread_setaffinity_np" => zero,
        "utimes" => directories::utimes,
    }
}

fn stdio(name: &str) -> Option<usize> {
    let name = name.trim_suffix("_unlocked");
    table! { name;
        "__asprintf_chk" => format::asprintf_chk,
        "__fprintf_chk" => format::fprintf_chk,
        "__fread_chk" => streams::fread_chk,
        "__overflow" => streams::overflow,
        "__printf_chk" => format::printf_chk,
        "__snprintf_chk" => format::snprintf_chk,
        "__sprintf_chk" => format::sprintf_chk,
        "__vasprintf_chk" => format::vasprintf_chk,
        "__vfprintf_chk" => format::vfprintf_chk,
        "__vprintf_chk" => format::vprintf_chk,
        "__vsnprintf_chk" => format::vsnprintf_chk,
        "__vsprintf_chk" => format::vsprintf_chk,
        "asprintf" => format::asprintf,
        "clearerr" => streams::clearerr,
        "dprintf" => format::dprintf,
        "fclose" => streams::fclose,
        "fdopen" => streams::fdopen,
        "feof" => streams::feof,
        "ferror" => streams::ferror,
        "fflush" | "setbuf" | "setlinebuf" | "setvbuf" | "flockfile" | "funlockfile" => zero,
        "fgetc" | "getc" | "__uflow" => streams::fgetc,
        "fgets" => streams::fgets,
        "fileno" => streams::fileno,
        "fopen" => streams::fopen,
        "fprintf" => format::fprintf,
        "fputc" | "putc" => streams::fputc,
        "fputs" => streams::fputs,
        "fread" => streams::items::<{ libc::SYS_read }>,
        "fseek" | "fseeko" => streams::fseek,
        "ftell" | "ftello" => streams::ftell,
        "fwrite" => streams::items::<{ libc::SYS_write }>,
        "perror" => streams::perror,
        "printf" => format::printf,
        "putchar" => streams::putchar,
        "puts" => streams::puts,
        "rewind" => streams::rewind,
        "snprintf" => format::snprintf,
        "sprintf" => format::sprintf,
        "stderr" => streams::STANDARD[2].as_ptr(),
        "stdin" => streams::STANDARD[0].as_ptr(),
        "stdout" => streams::STANDARD[1].as_ptr(),
        "vasprintf" => format::vasprintf,
        "vdprintf" => format::vdprintf,
        "vfprintf" => format::vfprintf,
        "vprintf" => format::vprintf,
        "vsnprintf" => format::vsnprintf,
        "vsprintf" => format::vsprintf,
    }
}

/// Finds only our own functions. Programs look up what an old C library may lack, and can do without it.
unsafe extern "C" fn dlsym(_: usize, name: *const libc::c_char) -> usize {
    // SAFETY: the caller passes a C string.
    match import(unsafe { CStr::from_ptr(name) }.to_str().unwrap_or_default()) {
        Import::Replaced(address) => address,
        Import::Shared | Import::Refused => 0,
    }
}

/// The address of the code that refuses the function with this number.
pub fn stub(number: usize) -> usize {
    stubs as *const () as usize + number.min(STUBS - 1) * STUB_BYTES
}

#[unsafe(naked)]
unsafe extern "C" fn stubs() {
    naked_asm!(
        ".set .Lhosted_stub, 0",
        ".rept {STUBS}",
        // `mov edi, number` and `jmp refuse`, spelled out so that each has five bytes.
        ".byte 0xbf; .long .Lhosted_stub",
        ".byte 0xe9; .long 2f - . - 4",
        ".set .Lhosted_stub, .Lhosted_stub + 1",
        ".endr",
        "2: jmp {refuse}",
        STUBS = const STUBS,
        refuse = sym wrappers::refuse,
    )
}

#[cfg(test)]
mod tests {
    use super::{Import, import};

    #[test]
    fn no_function_that_allocates_from_the_real_heap_is_shared() {
        for name in ["__strdup", "__strndup", "strdup", "pthread_attr_setaffinity_np", "qsort", "fopen64", "snprintf"] {
            assert!(!matches!(import(name), Import::Shared), "{name}");
        }
    }
}
