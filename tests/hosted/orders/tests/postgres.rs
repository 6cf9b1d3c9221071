//! Each accepted order becomes one row in PostgreSQL. This needs Debian's package postgresql-15.

#[expect(dead_code, reason = "this courier has another `main`")]
mod system;

use orders::Order;
use std::time::Duration;
use stormproof::general::delivery::Fact;
use stormproof::hosted::{Result, report};
use stormproof::testing::FaultKind;
use tokio::time::{sleep, timeout};

const DATABASE: &str = r#"
limits.safety = "6s"

[program.db]
env.PATH = "/usr/lib/postgresql/15/bin:/usr/bin"
# A crash can leave a lock file that PostgreSQL will not replace.
args = ["-c", "rm -f /data/postmaster.pid; exec postgres -D /data -h '*' -k '' --shared_buffers=2MB"]
setup = '''
initdb -D /data -U postgres -A trust --no-sync --wal-segsize 1
echo 'recovery_init_sync_method = syncfs' >>/data/postgresql.conf
echo 'host all all all trust' >/data/pg_hba.conf
echo 'CREATE TABLE shipments (id bigint PRIMARY KEY, item bigint)' | postgres --single -D /data postgres
'''
"#;

async fn connect() -> Result<tokio_postgres::Client> {
    let (database, connection) = tokio_postgres::connect("host=db user=postgres", tokio_postgres::NoTls).await?;
    tokio::spawn(connection);
    Ok(database)
}

async fn insert(Order { id, item }: Order) -> Result {
    let statement = "INSERT INTO shipments VALUES ($1, $2) ON CONFLICT (id) DO NOTHING";
    connect().await?.execute(statement, &[&id.cast_signed(), &item.cast_signed()]).await?;
    Ok(())
}

/// The items in the table, once it has at least one row for each order.
async fn shipped() -> Result<Vec<u64>> {
    let rows = connect().await?.query("SELECT item FROM shipments", &[]).await?;
    let items = Vec::from_iter(rows.iter().map(|row| row.get::<_, i64>(0).cast_unsigned()));
    if items.len() < system::ORDERS as usize { Err("some orders are still on their way".into()) } else { Ok(items) }
}

async fn customer() -> Result {
    system::place_orders().await?;
    report(Fact::Draining { consumer: "db".into() });
    let items = loop {
        match timeout(Duration::from_secs(3), shipped()).await {
            Ok(Ok(items)) => break items,
            _ => sleep(Duration::from_secs(1)).await,
        }
    };
    for item in items {
        report(Fact::Received { consumer: "db".into(), message: item.into() });
    }
    report(Fact::Drained { consumer: "db".into() });
    Ok(())
}

#[test]
fn each_order_becomes_one_row() {
    system::system()
        .server("courier", || system::courier::drain_outbox(insert))
        .executable("db", 1, "/bin/sh")
        .with(DATABASE)
        .client("customer", customer)
        .faults([FaultKind::ProcessCrash, FaultKind::PowerLoss, FaultKind::Partition])
        .seeds(0..20)
        .run();
}
