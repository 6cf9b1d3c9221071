#!/bin/sh
# Fails while orders are left, or if one of the mistakes has done harm.
rows() { sqlite3 ledger.db "SELECT count(*) FROM $1"; }
members() { redis-cli -h redis SCARD "$1"; }
same() {
    [ -n "$2" ] && [ "$2" = "$3" ] && return
    echo "$1"
    exit 1
}

same 'orders are left' "$(redis-cli -h redis EXISTS orders taken)" 0
same 'a mail is lost' "$(members known)" "$(members mails)"
same 'an order is paid twice' "$(rows payments)" "$(rows 'done')"
same 'a refund is lost' "$(rows vouchers)" "$(members refunds)"
same 'a receipt is lost' "$(rows 'done')" "$(grep -ax '7[0-9]\{6\}' receipts | sort -u | wc -l)"
