/** The gRPC status codes that protocol errors map to. */
export type GrpcStatusName =
  | 'OK'
  | 'INVALID_ARGUMENT'
  | 'NOT_FOUND'
  | 'ALREADY_EXISTS'
  | 'FAILED_PRECONDITION'
  | 'OUT_OF_RANGE'
  | 'ABORTED'
  | 'RESOURCE_EXHAUSTED'
  | 'UNAVAILABLE'
  | 'DEADLINE_EXCEEDED'
  | 'PERMISSION_DENIED'
  | 'UNAUTHENTICATED'
  | 'UNIMPLEMENTED'
  | 'DATA_LOSS'
  | 'INTERNAL';

/** An error that is sent to peers: the only place that pairs codes, names and advice. */
export interface ProtocolError {
  /** Kafka's number where Kafka has the error; our own from 10000. 0 is "no error". */
  readonly code: number;
  readonly name: string;
  /** True if the same request can succeed later, perhaps after refreshing metadata. */
  readonly retriable: boolean;
  readonly grpc: GrpcStatusName;
  readonly message: string;
  /** Tells apart refusals with one code, where a program acts on the difference. */
  readonly reason?: string;
}

type Row = readonly [code: number, retriable: boolean, grpc: GrpcStatusName, message: string];

const RETRY = true;
const FINAL = false;

/**
 * The error table (Kafka's `Errors.java` for codes below 10000). Protocol outcomes are values from
 * this table; exceptions are for disk, network and corrupt bytes.
 */
// biome-ignore format: a table, a line an error
const table = {
  UNKNOWN_SERVER_ERROR: [-1, FINAL, 'INTERNAL', 'the broker met an error it did not expect'] as Row,
  NONE: [0, FINAL, 'OK', 'no error'] as Row,
  OFFSET_OUT_OF_RANGE: [1, FINAL, 'OUT_OF_RANGE', 'the offset is outside what the partition holds'] as Row,
  CORRUPT_MESSAGE: [2, RETRY, 'DATA_LOSS', 'a record batch fails its checksum or is malformed'] as Row,
  UNKNOWN_TOPIC_OR_PARTITION: [3, RETRY, 'NOT_FOUND', 'this cluster has no such topic or partition'] as Row,
  LEADER_NOT_AVAILABLE: [5, RETRY, 'UNAVAILABLE', 'the partition has no leader at the moment'] as Row,
  NOT_LEADER_OR_FOLLOWER: [6, RETRY, 'FAILED_PRECONDITION', 'this broker does not lead the partition'] as Row,
  REQUEST_TIMED_OUT: [7, RETRY, 'DEADLINE_EXCEEDED', 'the request was not done within its time'] as Row,
  REPLICA_NOT_AVAILABLE: [9, RETRY, 'UNAVAILABLE', 'the broker has no replica of the partition at the moment'] as Row,
  MESSAGE_TOO_LARGE: [10, FINAL, 'INVALID_ARGUMENT', 'the record batch is larger than the topic allows'] as Row,
  OFFSET_METADATA_TOO_LARGE: [12, FINAL, 'INVALID_ARGUMENT', 'the text that goes with the offset is too long'] as Row,
  NETWORK_EXCEPTION: [13, RETRY, 'UNAVAILABLE', 'the connection ended before the answer'] as Row,
  COORDINATOR_LOAD_IN_PROGRESS: [14, RETRY, 'UNAVAILABLE', 'the coordinator still reads its log'] as Row,
  COORDINATOR_NOT_AVAILABLE: [15, RETRY, 'UNAVAILABLE', 'the group has no coordinator at the moment'] as Row,
  NOT_COORDINATOR: [16, RETRY, 'FAILED_PRECONDITION', 'this broker does not coordinate the group'] as Row,
  INVALID_TOPIC_EXCEPTION: [17, FINAL, 'INVALID_ARGUMENT', 'the topic name is not allowed'] as Row,
  RECORD_LIST_TOO_LARGE: [18, FINAL, 'INVALID_ARGUMENT', 'the batch is larger than a segment'] as Row,
  NOT_ENOUGH_REPLICAS: [19, RETRY, 'UNAVAILABLE', 'fewer replicas are in sync than the topic requires'] as Row,
  NOT_ENOUGH_REPLICAS_AFTER_APPEND: [20, RETRY, 'UNAVAILABLE', 'appended, but too few replicas were in sync to say it will stay'] as Row,
  INVALID_REQUIRED_ACKS: [21, FINAL, 'INVALID_ARGUMENT', 'acks must be all or leader'] as Row,
  ILLEGAL_GENERATION: [22, FINAL, 'FAILED_PRECONDITION', 'the group has moved on to another generation'] as Row,
  INCONSISTENT_GROUP_PROTOCOL: [23, FINAL, 'INVALID_ARGUMENT', 'the member and the group have no way in common to assign partitions'] as Row,
  INVALID_GROUP_ID: [24, FINAL, 'INVALID_ARGUMENT', 'the group id is not valid'] as Row,
  UNKNOWN_MEMBER_ID: [25, FINAL, 'FAILED_PRECONDITION', 'the group has no such member'] as Row,
  INVALID_SESSION_TIMEOUT: [26, FINAL, 'INVALID_ARGUMENT', 'the session time-out is outside what the broker allows'] as Row,
  REBALANCE_IN_PROGRESS: [27, FINAL, 'ABORTED', 'the group is being rebalanced; join again'] as Row,
  TOPIC_AUTHORIZATION_FAILED: [29, FINAL, 'PERMISSION_DENIED', 'not allowed for this topic'] as Row,
  GROUP_AUTHORIZATION_FAILED: [30, FINAL, 'PERMISSION_DENIED', 'not allowed for this group'] as Row,
  CLUSTER_AUTHORIZATION_FAILED: [31, FINAL, 'PERMISSION_DENIED', 'not allowed for this cluster'] as Row,
  INVALID_TIMESTAMP: [32, FINAL, 'INVALID_ARGUMENT', 'the record timestamp is out of the allowed range'] as Row,
  UNSUPPORTED_SASL_MECHANISM: [33, FINAL, 'UNAUTHENTICATED', 'the broker does not offer that way to log in'] as Row,
  ILLEGAL_SASL_STATE: [34, FINAL, 'UNAUTHENTICATED', 'the request is not valid at this step of the login'] as Row,
  UNSUPPORTED_VERSION: [35, FINAL, 'UNIMPLEMENTED', 'the broker does not serve that version'] as Row,
  TOPIC_ALREADY_EXISTS: [36, FINAL, 'ALREADY_EXISTS', 'a topic of that name exists'] as Row,
  INVALID_PARTITIONS: [37, FINAL, 'INVALID_ARGUMENT', 'the number of partitions is not valid'] as Row,
  INVALID_REPLICATION_FACTOR: [38, FINAL, 'INVALID_ARGUMENT', 'the replication factor is not valid'] as Row,
  INVALID_REPLICA_ASSIGNMENT: [39, FINAL, 'INVALID_ARGUMENT', 'the replica assignment is not valid'] as Row,
  INVALID_CONFIG: [40, FINAL, 'INVALID_ARGUMENT', 'a setting is unknown or its value is not valid'] as Row,
  NOT_CONTROLLER: [41, RETRY, 'UNAVAILABLE', 'this node is not the active controller'] as Row,
  INVALID_REQUEST: [42, FINAL, 'INVALID_ARGUMENT', 'the request is malformed'] as Row,
  UNSUPPORTED_FOR_MESSAGE_FORMAT: [43, FINAL, 'INVALID_ARGUMENT', 'the record format does not support the request'] as Row,
  POLICY_VIOLATION: [44, FINAL, 'FAILED_PRECONDITION', 'the request breaks a policy of the topic'] as Row,
  OUT_OF_ORDER_SEQUENCE_NUMBER: [45, FINAL, 'FAILED_PRECONDITION', 'the producer skipped or repeated a sequence number'] as Row,
  DUPLICATE_SEQUENCE_NUMBER: [46, FINAL, 'ALREADY_EXISTS', 'the batch was stored before'] as Row,
  INVALID_PRODUCER_EPOCH: [47, FINAL, 'FAILED_PRECONDITION', 'a newer incarnation of the producer has taken over'] as Row,
  INVALID_TXN_STATE: [48, FINAL, 'FAILED_PRECONDITION', 'not valid in this state of the transaction'] as Row,
  INVALID_PRODUCER_ID_MAPPING: [49, FINAL, 'FAILED_PRECONDITION', 'the transactional id is not known with this producer id; it may have expired'] as Row,
  INVALID_TRANSACTION_TIMEOUT: [50, FINAL, 'INVALID_ARGUMENT', 'the transaction time-out is outside what the broker allows'] as Row,
  CONCURRENT_TRANSACTIONS: [51, RETRY, 'UNAVAILABLE', 'the previous transaction of this id is still ending'] as Row,
  TRANSACTION_COORDINATOR_FENCED: [52, FINAL, 'FAILED_PRECONDITION', 'a newer marker of this producer is in the partition'] as Row,
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: [53, FINAL, 'PERMISSION_DENIED', 'not allowed for this transactional id'] as Row,
  SECURITY_DISABLED: [54, FINAL, 'FAILED_PRECONDITION', 'the broker has no rules of access'] as Row,
  OPERATION_NOT_ATTEMPTED: [55, FINAL, 'ABORTED', 'not tried, because another item of the request was refused'] as Row,
  KAFKA_STORAGE_ERROR: [56, RETRY, 'UNAVAILABLE', 'the disk of the partition failed and is out of service'] as Row,
  SASL_AUTHENTICATION_FAILED: [58, FINAL, 'UNAUTHENTICATED', 'the login has failed'] as Row,
  UNKNOWN_PRODUCER_ID: [59, FINAL, 'FAILED_PRECONDITION', 'the broker no longer knows this producer'] as Row,
  NON_EMPTY_GROUP: [68, FINAL, 'FAILED_PRECONDITION', 'the group has members'] as Row,
  GROUP_ID_NOT_FOUND: [69, FINAL, 'NOT_FOUND', 'there is no group of that name'] as Row,
  FETCH_SESSION_ID_NOT_FOUND: [70, RETRY, 'NOT_FOUND', 'the broker has no such fetch session'] as Row,
  INVALID_FETCH_SESSION_EPOCH: [71, RETRY, 'FAILED_PRECONDITION', 'the request is not the next one of its fetch session'] as Row,
  LISTENER_NOT_FOUND: [72, RETRY, 'UNAVAILABLE', 'the leader has no listener of that name'] as Row,
  TOPIC_DELETION_DISABLED: [73, FINAL, 'FAILED_PRECONDITION', 'deleting topics is switched off'] as Row,
  FENCED_LEADER_EPOCH: [74, RETRY, 'FAILED_PRECONDITION', 'the leader epoch of the request is older than the broker’s'] as Row,
  UNKNOWN_LEADER_EPOCH: [75, RETRY, 'UNAVAILABLE', 'the leader epoch of the request is newer than the broker’s'] as Row,
  UNSUPPORTED_COMPRESSION_TYPE: [76, FINAL, 'INVALID_ARGUMENT', 'the compression is not supported'] as Row,
  STALE_BROKER_EPOCH: [77, FINAL, 'FAILED_PRECONDITION', 'the broker epoch is not the current one'] as Row,
  OFFSET_NOT_AVAILABLE: [78, RETRY, 'UNAVAILABLE', 'the leader does not know its high watermark yet'] as Row,
  MEMBER_ID_REQUIRED: [79, FINAL, 'FAILED_PRECONDITION', 'join again with the member id of this answer'] as Row,
  PREFERRED_LEADER_NOT_AVAILABLE: [80, RETRY, 'UNAVAILABLE', 'the preferred leader is not in service or not in sync'] as Row,
  GROUP_MAX_SIZE_REACHED: [81, FINAL, 'RESOURCE_EXHAUSTED', 'the group has as many members as it may'] as Row,
  FENCED_INSTANCE_ID: [82, FINAL, 'FAILED_PRECONDITION', 'another member has taken over this group instance id'] as Row,
  ELIGIBLE_LEADERS_NOT_AVAILABLE: [83, RETRY, 'UNAVAILABLE', 'no replica that could lead is in service'] as Row,
  ELECTION_NOT_NEEDED: [84, FINAL, 'FAILED_PRECONDITION', 'the partition has the leader that it should have'] as Row,
  NO_REASSIGNMENT_IN_PROGRESS: [85, FINAL, 'FAILED_PRECONDITION', 'the partition is not being moved'] as Row,
  GROUP_SUBSCRIBED_TO_TOPIC: [86, FINAL, 'FAILED_PRECONDITION', 'members of the group read the topic; stop them first'] as Row,
  INVALID_RECORD: [87, FINAL, 'INVALID_ARGUMENT', 'a record of the batch is not valid'] as Row,
  UNSTABLE_OFFSET_COMMIT: [88, RETRY, 'UNAVAILABLE', 'an open transaction is about to commit an offset of this partition'] as Row,
  THROTTLING_QUOTA_EXCEEDED: [89, RETRY, 'RESOURCE_EXHAUSTED', 'the quota is used up; try again later'] as Row,
  PRODUCER_FENCED: [90, FINAL, 'FAILED_PRECONDITION', 'a newer producer of the same name has taken over'] as Row,
  RESOURCE_NOT_FOUND: [91, FINAL, 'NOT_FOUND', 'what the request names does not exist'] as Row,
  DUPLICATE_RESOURCE: [92, FINAL, 'ALREADY_EXISTS', 'what the request names exists already, or it is named twice'] as Row,
  UNACCEPTABLE_CREDENTIAL: [93, FINAL, 'INVALID_ARGUMENT', 'the name or the password of the user is not acceptable'] as Row,
  INVALID_UPDATE_VERSION: [95, FINAL, 'FAILED_PRECONDITION', 'the cluster cannot use that level of the feature'] as Row,
  UNKNOWN_TOPIC_ID: [100, RETRY, 'NOT_FOUND', 'this cluster has no topic of that id'] as Row,
  DUPLICATE_BROKER_REGISTRATION: [101, FINAL, 'ALREADY_EXISTS', 'another broker is alive under that id'] as Row,
  BROKER_ID_NOT_REGISTERED: [102, FINAL, 'NOT_FOUND', 'this cluster has no broker of that id'] as Row,
  INCONSISTENT_TOPIC_ID: [103, RETRY, 'FAILED_PRECONDITION', 'the topic was deleted and made anew'] as Row,
  TRANSACTIONAL_ID_NOT_FOUND: [105, FINAL, 'NOT_FOUND', 'there is no transactional id of that name'] as Row,
  FETCH_SESSION_TOPIC_ID_ERROR: [106, RETRY, 'FAILED_PRECONDITION', 'a fetch session must use either topic ids or topic names throughout'] as Row,
  INELIGIBLE_REPLICA: [107, RETRY, 'FAILED_PRECONDITION', 'a replica cannot be in sync: its broker is not in service'] as Row,
  OFFSET_MOVED_TO_TIERED_STORAGE: [109, FINAL, 'OUT_OF_RANGE', 'a follower asks for records that only the bucket has'] as Row,
  FENCED_MEMBER_EPOCH: [110, FINAL, 'FAILED_PRECONDITION', 'the coordinator has fenced the member; join again'] as Row,
  UNRELEASED_INSTANCE_ID: [111, FINAL, 'ALREADY_EXISTS', 'a member that is still there uses this group instance id'] as Row,
  UNSUPPORTED_ASSIGNOR: [112, FINAL, 'INVALID_ARGUMENT', 'the broker does not have that assignor'] as Row,
  STALE_MEMBER_EPOCH: [113, FINAL, 'FAILED_PRECONDITION', 'the member epoch is old; it comes with the next heartbeat'] as Row,
  MISMATCHED_ENDPOINT_TYPE: [114, FINAL, 'INVALID_ARGUMENT', 'controllers are not reached by this listener'] as Row,
  UNSUPPORTED_ENDPOINT_TYPE: [115, FINAL, 'INVALID_ARGUMENT', 'the broker does not tell of endpoints of that type'] as Row,
  TRANSACTION_ABORTABLE: [120, FINAL, 'ABORTED', 'the transaction cannot be committed; abort it, and begin another'] as Row,
  INVALID_RECORD_STATE: [121, FINAL, 'FAILED_PRECONDITION', 'the member does not hold the lock of the record'] as Row,
  SHARE_SESSION_NOT_FOUND: [122, RETRY, 'NOT_FOUND', 'the broker has no such share session; begin a new one'] as Row,
  INVALID_SHARE_SESSION_EPOCH: [123, RETRY, 'FAILED_PRECONDITION', 'the share session has another epoch; begin a new one'] as Row,
  VOTER_NOT_FOUND: [127, FINAL, 'NOT_FOUND', 'the metadata quorum has no such member'] as Row,
  INVALID_REGULAR_EXPRESSION: [128, FINAL, 'INVALID_ARGUMENT', 'the regular expression is not valid'] as Row,
  SHARE_SESSION_LIMIT_REACHED: [133, RETRY, 'RESOURCE_EXHAUSTED', 'the broker has as many share sessions as it may'] as Row,
  BROKER_OVERLOADED: [10000, RETRY, 'RESOURCE_EXHAUSTED', 'the broker holds as many unanswered requests as it may'] as Row,
  REQUEST_TOO_LARGE: [10001, FINAL, 'RESOURCE_EXHAUSTED', 'the request is larger than the broker accepts'] as Row,
  SLOW_READER: [10002, RETRY, 'RESOURCE_EXHAUSTED', 'the stream was ended because its reader stopped reading'] as Row,
  BROKER_STOPPING: [10003, RETRY, 'UNAVAILABLE', 'the broker is shutting down'] as Row,
  DISK_FULL: [10004, RETRY, 'RESOURCE_EXHAUSTED', 'the disk of the broker is full; nothing was stored'] as Row,
  VERSION_CONFLICT: [10005, FINAL, 'ABORTED', 'a key does not have the expected version; nothing was stored'] as Row,
  KEY_INDEX_LOADING: [10006, RETRY, 'UNAVAILABLE', 'the key index of the partition is being loaded'] as Row,
  UNKNOWN_QUEUE: [10007, FINAL, 'NOT_FOUND', 'there is no queue of that name'] as Row,
  SCHEDULES_FULL: [10008, RETRY, 'RESOURCE_EXHAUSTED', 'as many scheduled records wait as may'] as Row,
  LOGIN_EXPIRED: [10009, RETRY, 'UNAUTHENTICATED', 'the login has expired; log in with a new token'] as Row,
  STALE_METADATA: [10010, RETRY, 'UNAVAILABLE', 'the broker has not heard the controller for too long to know who may do what'] as Row,
  TOO_MANY_STREAMS: [10020, FINAL, 'RESOURCE_EXHAUSTED', 'the client has as many streams to one broker as it may'] as Row,
};

/** The codes of the errors that brokers send. */
export type ErrorName = keyof typeof table;

/** The error table by name. */
export const Errors: { readonly [name in ErrorName]: ProtocolError } = Object.fromEntries(
  Object.entries(table).map(([name, [code, retriable, grpc, message]]) => [
    name,
    Object.freeze({ code, name, retriable, grpc, message }),
  ]),
) as { readonly [name in ErrorName]: ProtocolError };

/** A change that `force` would confirm. */
export const UNCONFIRMED: ProtocolError = { ...Errors.POLICY_VIOLATION, reason: 'unconfirmed' };
/** An erasure that can happen once the jobs of its key are finished. */
export const UNFINISHED_JOBS: ProtocolError = {
  ...Errors.POLICY_VIOLATION,
  reason: 'unfinished-jobs',
};

/** A batch whose keys belong to other partitions by now. No attempt has stored it, and none will. */
export const KEYS_MOVED: ProtocolError = { ...Errors.STALE_METADATA, reason: 'keys-moved' };

/** A rehearsed call that has met no obstacle. */
export const REHEARSAL_ENDED: ProtocolError = { ...Errors.POLICY_VIOLATION, reason: 'rehearsed' };

export const withReason = (error: ProtocolError, reason: string | undefined): ProtocolError =>
  reason === undefined ? error : { ...error, reason };

const byCode: ReadonlyMap<number, ProtocolError> = new Map(
  Object.values(Errors).map((error) => [error.code, error]),
);

/**
 * The error of a code; a code from a newer peer that this table lacks is an unknown server error.
 */
export const errorByCode = (code: number): ProtocolError =>
  byCode.get(code) ?? Errors.UNKNOWN_SERVER_ERROR;

/** The values of a common refusal, from which the Kafka listener makes Kafka's own sentence. */
export interface Facts {
  /** A newer node may send a kind that this one does not know. */
  readonly kind: string;
  readonly values: readonly string[];
}

/**
 * A protocol error as an exception, for code that throws (administration, clients). The hot path
 * returns a `ProtocolError` instead: a throw with its stack costs a thousand times as much.
 */
export class ApiError extends Error {
  override readonly name = 'ApiError';
  readonly error: ProtocolError;
  declare readonly facts?: Facts;

  /** @param detail what exactly was wrong, with the offending value and what would be right */
  constructor(
    error: ProtocolError,
    detail?: string,
    options?: ErrorOptions & { readonly facts?: Facts | undefined },
  ) {
    super(detail ?? error.message, options);
    this.error = error;
    if (options?.facts) this.facts = options.facts;
  }
}
