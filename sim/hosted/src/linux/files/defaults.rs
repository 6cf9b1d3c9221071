//! The system files with fixed contents that servers read, beyond those that the minimal Linux has.

/// The kernel settings have Linux's defaults, except where the simulator works differently.
pub const FILES: &[(&str, &str)] = &[
    ("etc/networks", "default 0.0.0.0\nloopback 127.0.0.0"),
    (
        "etc/protocols",
        "ip 0 IP\nicmp 1 ICMP\nigmp 2 IGMP\ntcp 6 TCP\nudp 17 UDP\nipv6 41 IPv6\nipv6-icmp 58 IPv6-ICMP\nsctp 132 SCTP",
    ),
    ("etc/services", SERVICES),
    ("etc/shells", "/bin/sh\n/bin/bash"),
    ("proc/cmdline", "root=/dev/sda rw"),
    ("proc/filesystems", "nodev\tsysfs\nnodev\ttmpfs\nnodev\tproc\n\text4\n\txfs\n\tbtrfs"),
    ("proc/swaps", "Filename\tType\tSize\tUsed\tPriority"),
    ("proc/sys/crypto/fips_enabled", "0"),
    ("proc/sys/fs/aio-max-nr", "65536"),
    ("proc/sys/fs/aio-nr", "0"),
    ("proc/sys/fs/file-nr", "1024\t0\t9223372036854775807"),
    ("proc/sys/fs/pipe-max-size", "1048576"),
    ("proc/sys/kernel/cap_last_cap", "40"),
    ("proc/sys/kernel/core_pattern", "core"),
    ("proc/sys/kernel/core_uses_pid", "0"),
    ("proc/sys/kernel/domainname", "(none)"),
    ("proc/sys/kernel/ngroups_max", "65536"),
    ("proc/sys/kernel/random/entropy_avail", "256"),
    ("proc/sys/kernel/random/poolsize", "256"),
    ("proc/sys/kernel/shmall", "524288"),
    ("proc/sys/kernel/shmmax", "2147483648"),
    ("proc/sys/kernel/shmmni", "256"),
    ("proc/sys/kernel/threads-max", "32768"),
    ("proc/sys/net/core/netdev_max_backlog", "1000"),
    ("proc/sys/net/core/optmem_max", "20480"),
    ("proc/sys/net/core/rmem_default", "212992"),
    ("proc/sys/net/core/wmem_default", "212992"),
    ("proc/sys/net/ipv4/ip_forward", "0"),
    ("proc/sys/net/ipv4/ip_unprivileged_port_start", "0"),
    ("proc/sys/net/ipv4/tcp_congestion_control", "cubic"),
    ("proc/sys/net/ipv4/tcp_fastopen", "0"),
    ("proc/sys/net/ipv4/tcp_fin_timeout", "60"),
    ("proc/sys/net/ipv4/tcp_keepalive_intvl", "75"),
    ("proc/sys/net/ipv4/tcp_keepalive_probes", "9"),
    ("proc/sys/net/ipv4/tcp_keepalive_time", "7200"),
    ("proc/sys/net/ipv4/tcp_max_syn_backlog", "4096"),
    ("proc/sys/net/ipv4/tcp_rmem", "4096\t131072\t6291456"),
    ("proc/sys/net/ipv4/tcp_syncookies", "1"),
    ("proc/sys/net/ipv4/tcp_wmem", "4096\t16384\t4194304"),
    ("proc/sys/net/ipv6/bindv6only", "0"),
    ("proc/sys/net/ipv6/conf/all/disable_ipv6", "0"),
    ("proc/sys/vm/dirty_background_ratio", "10"),
    ("proc/sys/vm/dirty_expire_centisecs", "3000"),
    ("proc/sys/vm/dirty_ratio", "20"),
    ("proc/sys/vm/mmap_min_addr", "65536"),
    ("proc/sys/vm/nr_hugepages", "0"),
    ("proc/sys/vm/overcommit_memory", "1"),
    ("proc/sys/vm/overcommit_ratio", "50"),
    ("proc/sys/vm/swappiness", "60"),
    ("proc/sys/vm/zone_reclaim_mode", "0"),
    ("sys/devices/system/clocksource/clocksource0/current_clocksource", "kvm-clock"),
];

const SERVICES: &str = "echo 7/tcp\necho 7/udp\ndiscard 9/tcp\ndiscard 9/udp\ndaytime 13/tcp\ndaytime 13/udp\n\
    ftp-data 20/tcp\nftp 21/tcp\nssh 22/tcp\ntelnet 23/tcp\nsmtp 25/tcp mail\ndomain 53/tcp\ndomain 53/udp\n\
    tftp 69/udp\nhttp 80/tcp www\nkerberos 88/tcp\nkerberos 88/udp\npop3 110/tcp\nntp 123/udp\nimap2 143/tcp imap\n\
    snmp 161/udp\nldap 389/tcp\nhttps 443/tcp\nhttps 443/udp\nsubmissions 465/tcp smtps\nsyslog 514/udp\n\
    submission 587/tcp\nldaps 636/tcp\nrsync 873/tcp\nimaps 993/tcp\npop3s 995/tcp\nsocks 1080/tcp\nnfs 2049/tcp\n\
    mysql 3306/tcp\nsvn 3690/tcp\nepmd 4369/tcp\npostgresql 5432/tcp postgres\namqps 5671/tcp\namqp 5672/tcp\n\
    redis 6379/tcp\nhttp-alt 8080/tcp\ngit 9418/tcp";
