import { type SettingGroup, setting } from '../../base/config/setting.ts';

/** Limits of the gRPC API. */
export interface GrpcConfig {
  readonly maxMessageBytes: number;
  readonly maxStreamsPerConnection: number;
  readonly maxConnections: number;
  readonly maxConnectionsPerAddress: number;
  readonly trustedProxies: readonly string[];
  readonly handshakeTimeoutMs: number;
  readonly connectionIdleMs: number;
  readonly messageTimeoutMs: number;
  readonly produceCreditBytes: number;
  readonly fetchCreditBytes: number;
  readonly fetchPartitions: number;
  readonly stalledReaderMs: number;
  readonly reflectionEnabled: boolean;
}

export const grpcSettings: SettingGroup<GrpcConfig> = {
  maxMessageBytes: setting.bytes({
    key: 'grpc.message.max.bytes',
    default: 16 * 1024 * 1024,
    min: 64 * 1024,
    max: 1024 * 1024 * 1024,
    doc: 'Largest gRPC message that is accepted, also after it is decompressed. A larger one ends its call with REQUEST_TOO_LARGE.',
  }),
  maxStreamsPerConnection: setting.int({
    key: 'grpc.connection.max.streams',
    default: 100,
    min: 1,
    max: 1_000_000,
    doc: 'Calls and streams that one connection may hold open at a time.',
  }),
  maxConnections: setting.int({
    key: 'max.connections',
    default: 4096,
    min: 1,
    doc: 'Connections to the gRPC listener that are open at a time. The broker closes further ones, logs that, and counts them in varve_peers_refused_total.',
  }),
  maxConnectionsPerAddress: setting.int({
    key: 'max.connections.per.ip',
    default: 1024,
    min: 1,
    doc: 'The same for connections from one address.',
  }),
  trustedProxies: setting.list({
    key: 'grpc.trusted.proxies',
    default: [],
    doc: 'IP addresses or ranges, such as 10.0.0.0/8, of the HTTP/2 proxies in front of the gRPC listener. Their X-Forwarded-For and X-Forwarded-Proto count, and max.connections.per.ip spares them. Name no TCP balancer: it would pass on the headers of its callers.',
  }),
  handshakeTimeoutMs: setting.ms({
    key: 'grpc.handshake.timeout.ms',
    default: 10_000,
    min: 10,
    doc: 'A connection that has not done a handshake, of TLS or of HTTP/2, after so long is closed.',
  }),
  connectionIdleMs: setting.ms({
    key: 'connections.max.idle.ms',
    default: 600_000,
    min: 100,
    doc: 'A connection without a call or stream is closed after so long.',
  }),
  messageTimeoutMs: setting.ms({
    key: 'grpc.message.timeout.ms',
    default: 120_000,
    min: 40,
    doc: 'How long a message may take to arrive, from its first byte to its last; time in which the broker does not read does not count. Then its call ends with REQUEST_TIMED_OUT.',
  }),
  produceCreditBytes: setting.bytes({
    key: 'grpc.produce.credit.bytes',
    default: 8 * 1024 * 1024,
    min: 64 * 1024,
    doc: 'The unanswered bytes of one Produce stream at which the broker stops reading it; also the initial credit of its client. Under overload, a response takes the credit of all streams divided by the write rate.',
  }),
  fetchCreditBytes: setting.bytes({
    key: 'grpc.fetch.credit.bytes',
    default: 64 * 1024 * 1024,
    min: 64 * 1024,
    doc: 'Most credit a Fetch stream can hold; what a client grants beyond it is not kept.',
  }),
  fetchPartitions: setting.int({
    key: 'grpc.fetch.partitions',
    default: 10_000,
    min: 1,
    doc: 'Partitions that one Fetch stream may read at a time.',
  }),
  stalledReaderMs: setting.ms({
    key: 'grpc.stalled.reader.ms',
    default: 60_000,
    min: 100,
    doc: 'How long a message may wait for its client to take it. Then its stream is ended with SLOW_READER, however little waits.',
  }),
  reflectionEnabled: setting.boolean({
    key: 'grpc.reflection.enable',
    default: true,
    doc: 'Whether the standard reflection service tells clients about the API.',
  }),
};
