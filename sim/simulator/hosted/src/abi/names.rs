//! The names of Linux's constants, for messages. A constant that is not listed is shown as a number.

#![allow(clippy::wildcard_imports, reason = "each list names constants of Linux")]

use libc::*;

macro_rules! name_of {
    ($value:expr; $($name:ident)+) => {
        [$(($name, stringify!($name))),+].into_iter().find(|(known, _)| *known == $value).map(|(_, name)| name)
    };
}

fn or_number(name: Option<&str>, number: i32) -> String {
    name.map_or_else(|| number.to_string(), str::to_owned)
}

pub fn error(number: i32) -> String {
    let name = name_of!(number;
        EPERM ENOENT ESRCH EINTR EIO ENXIO E2BIG ENOEXEC EBADF ECHILD EAGAIN ENOMEM EACCES EFAULT EBUSY EEXIST EXDEV
        ENODEV ENOTDIR EISDIR EINVAL EMFILE ENOTTY EFBIG ENOSPC ESPIPE EROFS EPIPE EDOM ERANGE ENAMETOOLONG ENOSYS
        ENOTEMPTY ELOOP EPROTO EOVERFLOW ELIBBAD ENOTSOCK EDESTADDRREQ EMSGSIZE EPROTOTYPE ENOPROTOOPT EPROTONOSUPPORT
        ESOCKTNOSUPPORT EOPNOTSUPP EAFNOSUPPORT EADDRINUSE EADDRNOTAVAIL ENETUNREACH ECONNABORTED ECONNRESET ENOBUFS
        EISCONN ENOTCONN ETIMEDOUT ECONNREFUSED EHOSTUNREACH EALREADY EINPROGRESS);
    or_number(name, number)
}

pub fn ioctl_request(request: Ioctl) -> String {
    let name = name_of!(request;
        FIONREAD FIOQSIZE FICLONE FICLONERANGE FS_IOC_GETFLAGS FS_IOC_SETFLAGS FS_IOC_GETVERSION SIOCETHTOOL SIOCGARP
        SIOCGIFMAP SIOCOUTQNSD TIOCOUTQ);
    name.map_or_else(|| format!("{request:#x}"), str::to_owned)
}

pub fn fcntl_command(command: i32) -> String {
    let name = name_of!(command;
        F_SETLK F_SETLKW F_OFD_SETLK F_OFD_SETLKW F_SETLEASE F_GETLEASE F_NOTIFY F_SETPIPE_SZ);
    or_number(name, command)
}

pub fn futex_operation(operation: i32) -> String {
    let name = name_of!(operation;
        FUTEX_WAKE_OP FUTEX_LOCK_PI FUTEX_LOCK_PI2 FUTEX_UNLOCK_PI FUTEX_TRYLOCK_PI FUTEX_WAIT_REQUEUE_PI
        FUTEX_CMP_REQUEUE_PI);
    or_number(name, operation)
}

pub fn prctl_option(option: i32) -> String {
    let name = name_of!(option;
        PR_GET_SECCOMP PR_SET_SECCOMP PR_CAPBSET_DROP PR_CAP_AMBIENT PR_GET_SECUREBITS PR_SET_SECUREBITS
        PR_GET_TIMERSLACK PR_SET_TIMERSLACK PR_GET_CHILD_SUBREAPER PR_SET_CHILD_SUBREAPER PR_SET_MM PR_SET_PTRACER
        PR_GET_TID_ADDRESS);
    or_number(name, option)
}

pub fn socket_option(level: i32, option: i32) -> String {
    let name = match level {
        SOL_SOCKET => name_of!(option;
            SO_DEBUG SO_NO_CHECK SO_SNDLOWAT SO_ATTACH_FILTER SO_DETACH_FILTER SO_PEERSEC SO_PASSSEC
            SO_TIMESTAMPING SO_PEEK_OFF SO_ATTACH_BPF SO_ATTACH_REUSEPORT_CBPF SO_ATTACH_REUSEPORT_EBPF SO_MEMINFO
            SO_INCOMING_NAPI_ID SO_COOKIE SO_PEERGROUPS SO_ZEROCOPY SO_TXTIME SO_BINDTODEVICE SO_PASSCRED
            SO_RXQ_OVFL SO_MAX_PACING_RATE),
        IPPROTO_IP => name_of!(option;
            IP_TTL IP_HDRINCL IP_OPTIONS IP_RECVOPTS IP_RECVORIGDSTADDR IP_MINTTL IP_TRANSPARENT SO_ORIGINAL_DST),
        IPPROTO_IPV6 => name_of!(option;
            IPV6_UNICAST_HOPS IPV6_ADDRFORM IPV6_FLOWINFO_SEND IPV6_ADDR_PREFERENCES IPV6_TRANSPARENT),
        IPPROTO_TCP => name_of!(option;
            TCP_CORK TCP_NOTSENT_LOWAT TCP_SYNCNT TCP_WINDOW_CLAMP TCP_MAXSEG TCP_LINGER2 TCP_MD5SIG
            TCP_ULP TCP_INQ TCP_SAVE_SYN TCP_CC_INFO),
        _ => None,
    };
    name.map_or_else(|| numbered_socket_option(level, option), str::to_owned)
}

fn numbered_socket_option(level: i32, option: i32) -> String {
    match name_of!(level; SOL_SOCKET IPPROTO_IP IPPROTO_IPV6 IPPROTO_TCP IPPROTO_UDP) {
        Some(level) => format!("{option} of {level}"),
        None => format!("{option} of level {level}"),
    }
}
