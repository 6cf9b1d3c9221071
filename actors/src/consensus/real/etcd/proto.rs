//! The messages of etcd's API v3, with the field numbers of its `.proto` files. Fields that have no effect here are left
//! out. An `int64` whose sign does not matter is declared as `uint64`, and an enum as `int32`: the encoding is the same.

/// Declares messages; each field is `NUMBER name: Type [protobuf type]`.
macro_rules! messages {
    ($($name:ident { $($tag:tt $field:ident: $type:ty [$($kind:tt)*]),* $(,)? })*) => {$(
        #[derive(Clone, PartialEq, prost::Message)]
        pub struct $name { $(#[prost($($kind)*, tag = $tag)] pub $field: $type),* }
    )*};
}

type Bytes = Vec<u8>;
type Head = Option<Header>;

// A `oneof` is declared as optional fields, of which one is set.
messages! {
    Empty {}
    Header { 1 cluster_id: u64 [uint64], 2 member_id: u64 [uint64], 3 revision: u64 [uint64], 4 raft_term: u64 [uint64] }
    // Any response that has only a header.
    Acknowledged { 1 header: Head [message] }
    KeyValue {
        1 key: Bytes [bytes], 2 create_revision: u64 [uint64], 3 mod_revision: u64 [uint64], 4 version: u64 [uint64],
        5 value: Bytes [bytes], 6 lease: u64 [uint64],
    }

    RangeRequest {
        1 key: Bytes [bytes], 2 range_end: Bytes [bytes], 3 limit: i64 [int64], 4 revision: i64 [int64],
        5 sort_order: i32 [int32], 6 sort_target: i32 [int32],
        7 serializable: bool [bool], 8 keys_only: bool [bool], 9 count_only: bool [bool],
        10 min_mod_revision: i64 [int64], 11 max_mod_revision: i64 [int64],
        12 min_create_revision: i64 [int64], 13 max_create_revision: i64 [int64],
    }
    RangeResponse {
        1 header: Head [message], 2 kvs: Vec<KeyValue> [message, repeated], 3 more: bool [bool], 4 count: u64 [uint64],
    }
    PutRequest {
        1 key: Bytes [bytes], 2 value: Bytes [bytes], 3 lease: u64 [uint64],
        4 prev_kv: bool [bool], 5 ignore_value: bool [bool], 6 ignore_lease: bool [bool],
    }
    PutResponse { 1 header: Head [message], 2 prev_kv: Option<KeyValue> [message] }
    DeleteRequest { 1 key: Bytes [bytes], 2 range_end: Bytes [bytes], 3 prev_kv: bool [bool] }
    DeleteResponse { 1 header: Head [message], 2 deleted: u64 [uint64], 3 prev_kvs: Vec<KeyValue> [message, repeated] }
    RequestOp {
        1 range: Option<RangeRequest> [message], 2 put: Option<PutRequest> [message],
        3 delete: Option<DeleteRequest> [message],
    }
    ResponseOp {
        1 range: Option<RangeResponse> [message], 2 put: Option<PutResponse> [message],
        3 delete: Option<DeleteResponse> [message],
    }
    Compare {
        1 result: i32 [int32], 2 target: i32 [int32], 3 key: Bytes [bytes], 4 version: i64 [int64],
        5 create_revision: i64 [int64], 6 mod_revision: i64 [int64], 7 value: Bytes [bytes], 8 lease: i64 [int64],
        64 range_end: Bytes [bytes],
    }
    TxnRequest {
        1 compare: Vec<Compare> [message, repeated], 2 success: Vec<RequestOp> [message, repeated],
        3 failure: Vec<RequestOp> [message, repeated],
    }
    TxnResponse { 1 header: Head [message], 2 succeeded: bool [bool], 3 responses: Vec<ResponseOp> [message, repeated] }
    CompactionRequest { 1 revision: i64 [int64] }

    WatchRequest {
        1 create: Option<WatchCreate> [message], 2 cancel: Option<WatchCancel> [message],
        3 progress: Option<Empty> [message],
    }
    WatchCreate {
        1 key: Bytes [bytes], 2 range_end: Bytes [bytes], 3 start_revision: i64 [int64], 4 progress_notify: bool [bool],
        5 filters: Vec<i32> [int32, repeated], 6 prev_kv: bool [bool], 7 watch_id: i64 [int64], 8 fragment: bool [bool],
    }
    WatchCancel { 1 watch_id: i64 [int64] }
    WatchResponse {
        1 header: Head [message], 2 watch_id: i64 [int64], 3 created: bool [bool], 4 canceled: bool [bool],
        5 compact_revision: u64 [uint64], 6 cancel_reason: String [string], 7 fragment: bool [bool],
        11 events: Vec<Event> [message, repeated],
    }
    Event { 1 kind: i32 [int32], 2 kv: Option<KeyValue> [message], 3 prev_kv: Option<KeyValue> [message] }

    GrantRequest { 1 ttl: i64 [int64], 2 id: u64 [uint64] }
    // Names a lease, or a member.
    Id { 1 id: u64 [uint64] }
    TimeToLiveRequest { 1 id: u64 [uint64], 2 keys: bool [bool] }
    // The response to a grant or a renewal.
    LeaseResponse { 1 header: Head [message], 2 id: u64 [uint64], 3 ttl: u64 [uint64] }
    TimeToLiveResponse {
        1 header: Head [message], 2 id: u64 [uint64], 3 ttl: i64 [int64], 4 granted_ttl: u64 [uint64],
        5 keys: Vec<Bytes> [bytes, repeated],
    }
    LeasesResponse { 1 header: Head [message], 2 leases: Vec<Id> [message, repeated] }

    Member {
        1 id: u64 [uint64], 2 name: String [string], 3 peer_urls: Vec<String> [string, repeated],
        4 client_urls: Vec<String> [string, repeated], 5 is_learner: bool [bool],
    }
    MembersRequest { 1 linearizable: bool [bool] }
    MembersResponse { 1 header: Head [message], 2 members: Vec<Member> [message, repeated] }
    AlarmRequest { 1 action: i32 [int32] }
    StatusResponse {
        1 header: Head [message], 2 version: String [string], 4 leader: u64 [uint64], 5 raft_index: u64 [uint64],
        6 raft_term: u64 [uint64], 7 raft_applied_index: u64 [uint64], 8 errors: Vec<String> [string, repeated],
        10 is_learner: bool [bool],
    }

    // Also the request for a lock, which has no value.
    CampaignRequest { 1 name: Bytes [bytes], 2 lease: u64 [uint64], 3 value: Bytes [bytes] }
    CampaignResponse { 1 header: Head [message], 2 leader: Option<LeaderKey> [message] }
    LockResponse { 1 header: Head [message], 2 key: Bytes [bytes] }
    UnlockRequest { 1 key: Bytes [bytes] }
    LeaderKey { 1 name: Bytes [bytes], 2 key: Bytes [bytes], 3 rev: u64 [uint64], 4 lease: u64 [uint64] }
    LeaderRequest { 1 name: Bytes [bytes] }
    LeaderResponse { 1 header: Head [message], 2 kv: Option<KeyValue> [message] }
    // Also the request to resign, which has no value.
    ProclaimRequest { 1 leader: Option<LeaderKey> [message], 2 value: Bytes [bytes] }
}

impl From<&crate::consensus::real::Row> for KeyValue {
    fn from(row: &crate::consensus::real::Row) -> KeyValue {
        let &crate::consensus::real::Row { created: create_revision, modified: mod_revision, version, lease, .. } = row;
        KeyValue { key: row.key.to_vec(), value: row.value.to_vec(), create_revision, mod_revision, version, lease }
    }
}
