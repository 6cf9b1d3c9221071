//! Writes. Each becomes one transaction of the store.
//!
//! The store's transactions cannot keep a key's value or lease, or read an old revision. For those requests the gateway
//! reads first, and then writes on the condition that nothing it has read has changed.

use super::memory::Room;
use super::proto::{self, DeleteRequest, DeleteResponse, PutRequest, PutResponse, RangeRequest, RangeResponse};
use super::proto::{Acknowledged, CompactionRequest, RequestOp, ResponseOp, TxnRequest, TxnResponse};
use super::range::keys;
use super::{Gateway, Result, check_wide, mismatch};
use crate::consensus::real::{Compare, Keys, Relation, Row, Step, StepDone, Target, Transacted, Transaction};
use consensus::rcs::message::Operation;
use tonic::Status;

/// How often a request that reads first is tried while others change its keys.
const ATTEMPTS_MAX: usize = 64;
/// Items in each list of a transaction, as in etcd.
const ITEMS_MAX: usize = 128;

impl Gateway {
    pub(super) async fn put(&self, request: PutRequest) -> Result<PutResponse> {
        self.single(RequestOp { put: Some(request), ..RequestOp::default() }).await?.put.ok_or_else(mismatch)
    }

    pub(super) async fn delete(&self, request: DeleteRequest) -> Result<DeleteResponse> {
        self.single(RequestOp { delete: Some(request), ..RequestOp::default() }).await?.delete.ok_or_else(mismatch)
    }

    async fn single(&self, op: RequestOp) -> Result<ResponseOp> {
        self.txn(TxnRequest { success: vec![op], ..TxnRequest::default() }).await?.responses.pop().ok_or_else(mismatch)
    }

    pub(super) async fn compact(&self, request: CompactionRequest) -> Result<Acknowledged> {
        let revision = request.revision.max(0) as u64;
        Ok(self.acknowledge(self.write(Operation::Compact { revision }).await?.revision))
    }

    pub(super) async fn txn(&self, request: TxnRequest) -> Result<TxnResponse> {
        let TxnRequest { compare, success, failure } = &request;
        if compare.len().max(success.len()).max(failure.len()) > ITEMS_MAX {
            return Err(Status::invalid_argument("etcdserver: too many operations in txn request"));
        }
        let compare = compare.iter().map(comparison).collect::<Result<Vec<_>>>()?;
        let then = steps(success)?;
        let otherwise = steps(failure)?;
        if !success.iter().chain(failure).any(RequestOp::reads_first) {
            let done = self.transact(Transaction { compare, then, otherwise }).await?;
            return self.respond(if done.held { success } else { failure }, done, Vec::new()).await;
        }
        // The store will see only the branch that is taken.
        check_wide(Transaction { compare: Vec::new(), then, otherwise })?;
        for _ in 0..ATTEMPTS_MAX {
            if let Some(response) = Box::pin(self.attempt(&request, &compare)).await? {
                return Ok(response);
            }
        }
        Err(Status::aborted("other clients keep changing these keys; nothing was written"))
    }

    /// Reads, then writes. `None` if another write came in between.
    async fn attempt(&self, request: &TxnRequest, compare: &[Compare]) -> Result<Option<TxnResponse>> {
        let Transacted { revision, held, .. } =
            self.transact(Transaction { compare: compare.to_vec(), ..Transaction::default() }).await?;
        let mut ops = if held { &request.success } else { &request.failure }.clone();
        let mut guards = Vec::new();
        let mut history = Vec::new();
        let mut room = self.memory.room();
        for Compare { key, .. } in compare {
            self.guard(key, revision, &mut guards).await?;
        }
        for op in ops.iter_mut().filter(|op| op.reads_first()) {
            if let Some(range) = &op.range {
                history.push(self.range_within(range, &mut room).await?);
            } else if let Some(put) = &mut op.put {
                let row = self.guard(&put.key, revision, &mut guards).await?;
                let row = row.ok_or_else(|| Status::invalid_argument("etcdserver: key not found"))?;
                if std::mem::take(&mut put.ignore_value) {
                    put.value = row.value.to_vec();
                }
                if std::mem::take(&mut put.ignore_lease) {
                    put.lease = row.lease;
                }
            }
        }
        let done = self.transact(Transaction { compare: guards, then: steps(&ops)?, otherwise: Vec::new() }).await?;
        if !done.held {
            return Ok(None);
        }
        self.respond(&ops, Transacted { held, ..done }, history).await.map(Some)
    }

    /// Reads a key, and adds the condition that it stays as it is.
    async fn guard(&self, key: &[u8], revision: u64, guards: &mut Vec<Compare>) -> Result<Option<Row>> {
        let row = self.page(Keys::One(key.into()), revision, true).await?.rows.pop();
        let target = Target::Modified(row.as_ref().map_or(0, |row| row.modified));
        guards.push(Compare { key: key.into(), target, relation: Relation::Equal });
        Ok(row)
    }

    /// The response to a transaction that was executed. `history` has the results of its reads of old revisions.
    async fn respond(&self, ops: &[RequestOp], done: Transacted, history: Vec<RangeResponse>) -> Result<TxnResponse> {
        let Transacted { revision, held, steps } = done;
        let wrote = steps.iter().any(writes);
        let room = self.memory.room();
        let steps = steps.into_iter();
        let history = history.into_iter();
        let reached = revision - u64::from(wrote);
        let mut results = Results { gateway: self, steps, history, revision, reached, room };
        let mut responses = Vec::new();
        for (nth, op) in ops.iter().enumerate() {
            // Other codes would tell the client that nothing was written.
            responses.push(results.next(op, &ops[..nth]).await.map_err(|error| match wrote {
                true => Status::unknown(format!("written in revision {revision}, but: {}", error.message())),
                false => error,
            })?);
        }
        Ok(TxnResponse { header: self.header(revision), succeeded: held, responses })
    }
}

/// The results of a transaction that are not yet in its response.
struct Results<'a> {
    gateway: &'a Gateway,
    steps: std::vec::IntoIter<StepDone>,
    history: std::vec::IntoIter<RangeResponse>,
    revision: u64,
    /// The revision before the transaction, until its first write has been passed.
    reached: u64,
    room: Room,
}

impl Results<'_> {
    async fn next(&mut self, op: &RequestOp, earlier: &[RequestOp]) -> Result<ResponseOp> {
        let mut read = match op.read() {
            Some(request) if request.revision > 0 => self.history.next().ok_or_else(mismatch)?,
            Some(request) => {
                let Some(StepDone::Range(mut page)) = self.steps.next() else { return Err(mismatch()) };
                // Further pages are read at a revision, and the state between two writes has none.
                if page.more && page.revision == self.revision && self.steps.as_slice().iter().any(writes) {
                    page = Box::pin(self.gateway.between_writes(&request.keys()?, self.revision, &steps(earlier)?))
                        .await?;
                }
                Box::pin(self.gateway.complete(&request, page, &mut self.room)).await?
            }
            None => RangeResponse::default(),
        };
        if op.range.is_none() && self.steps.as_slice().first().is_some_and(writes) {
            self.reached = self.revision;
        }
        let header = self.gateway.header(self.reached);
        let mut response = ResponseOp::default();
        if op.range.is_some() {
            return Ok(ResponseOp { range: Some(RangeResponse { header, ..read }), ..response });
        }
        match self.steps.next() {
            Some(StepDone::Put) => response.put = Some(PutResponse { header, prev_kv: read.kvs.pop() }),
            Some(StepDone::Deleted(deleted)) => {
                response.delete = Some(DeleteResponse { header, deleted, prev_kvs: read.kvs });
            }
            _ => return Err(mismatch()),
        }
        Ok(response)
    }
}

impl RequestOp {
    fn reads_first(&self) -> bool {
        self.range.as_ref().is_some_and(|range| range.revision > 0)
            || self.put.as_ref().is_some_and(|put| put.ignore_value || put.ignore_lease)
    }

    /// The read of this step: its range, or the keys before it changes them.
    fn read(&self) -> Option<RangeRequest> {
        let (key, range_end) = match (&self.put, &self.delete) {
            (Some(put), _) if put.prev_kv => (put.key.clone(), Vec::new()),
            (_, Some(delete)) if delete.prev_kv => (delete.key.clone(), delete.range_end.clone()),
            _ => return self.range.clone(),
        };
        Some(RangeRequest { key, range_end, ..RangeRequest::default() })
    }
}

fn writes(step: &StepDone) -> bool {
    matches!(step, StepDone::Put | StepDone::Deleted(1..))
}

fn steps(ops: &[RequestOp]) -> Result<Vec<Step>> {
    let mut steps = Vec::new();
    for op in ops {
        if let Some(read) = op.read() {
            let keys = read.keys()?;
            steps.extend((read.revision <= 0).then_some(Step::Range { keys, limit: read.rows() }));
        }
        match (&op.range, &op.put, &op.delete) {
            (Some(_), None, None) => {}
            (None, Some(put), None) => {
                keys(&put.key, &[])?;
                if put.ignore_value && !put.value.is_empty() {
                    return Err(Status::invalid_argument("etcdserver: value is provided"));
                }
                if put.ignore_lease && put.lease != 0 {
                    return Err(Status::invalid_argument("etcdserver: lease is provided"));
                }
                steps.push(crate::consensus::real::put(&put.key, &put.value, put.lease));
            }
            (None, None, Some(delete)) => steps.push(Step::Delete(keys(&delete.key, &delete.range_end)?)),
            _ => return Err(Status::unimplemented("nested transactions are not supported")),
        }
    }
    Ok(steps)
}

pub(super) fn comparison(compare: &proto::Compare) -> Result<Compare> {
    let Keys::One(key) = keys(&compare.key, &compare.range_end)? else {
        return Err(Status::unimplemented("a comparison can name one key, but not a range"));
    };
    let unknown = || Status::invalid_argument("unknown kind of comparison");
    let relations = [Relation::Equal, Relation::Greater, Relation::Less, Relation::NotEqual];
    let relation = *relations.get(compare.result as usize).ok_or_else(unknown)?;
    let (target, number): (fn(u64) -> Target, i64) = match compare.target {
        0 => (Target::Version, compare.version),
        1 => (Target::Created, compare.create_revision),
        2 => (Target::Modified, compare.mod_revision),
        3 => return Ok(Compare { key, target: Target::Value(compare.value.as_slice().into()), relation }),
        4 => (Target::Lease, compare.lease),
        _ => return Err(unknown()),
    };
    // No property is negative, so a comparison with a negative number holds always or never.
    let (number, relation) = match (u64::try_from(number), relation) {
        (Ok(number), _) => (number, relation),
        (Err(_), Relation::Greater | Relation::NotEqual) => (u64::MAX, Relation::Less),
        (Err(_), Relation::Equal | Relation::Less) => (0, Relation::Less),
    };
    Ok(Compare { key, target: target(number), relation })
}
