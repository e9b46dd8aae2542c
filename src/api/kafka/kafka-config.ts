import { type SettingGroup, setting } from '../../base/config/setting.ts';

/** Limits of the Kafka connections. */
export interface KafkaConfig {
  readonly maxRequestBytes: number;
  readonly maxConnections: number;
  readonly maxConnectionsPerAddress: number;
  readonly pipelinedRequests: number;
  readonly fetchMaxBytes: number;
  readonly connectionIdleMs: number;
  readonly requestTimeoutMs: number;
  readonly stalledReaderMs: number;
  readonly autoCreateTopics: boolean;
  readonly saslMechanisms: readonly string[];
  readonly maxReauthMs: number;
}

const MECHANISMS = ['SCRAM-SHA-256', 'SCRAM-SHA-512', 'PLAIN', 'OAUTHBEARER'];

export const kafkaSettings: SettingGroup<KafkaConfig> = {
  maxRequestBytes: setting.bytes({
    key: 'socket.request.max.bytes',
    default: 100 * 1024 * 1024,
    min: 1024,
    max: 1024 * 1024 * 1024,
    doc: 'Largest request of a Kafka client. A larger one closes its connection.',
  }),
  maxConnections: setting.int({
    key: 'kafka.max.connections',
    default: 10_000,
    min: 1,
    doc: 'Connections to the Kafka listeners that are open at a time. Further ones are closed as they come.',
  }),
  maxConnectionsPerAddress: setting.int({
    key: 'kafka.max.connections.per.ip',
    default: 10_000,
    min: 1,
    doc: 'The same for connections from one address.',
  }),
  pipelinedRequests: setting.int({
    key: 'kafka.connection.max.requests',
    default: 64,
    min: 1,
    max: 10_000,
    doc: 'Requests that one connection may have unanswered; then it is not read until one is.',
  }),
  fetchMaxBytes: setting.bytes({
    key: 'fetch.max.bytes',
    default: 8 * 1024 * 1024,
    min: 1024,
    max: 1024 * 1024 * 1024,
    doc: 'Most bytes of records in the response to one Fetch, whatever its client asks for, unless the first batch is larger. A response also takes at most a sixteenth of what is free for requests in queued.max.request.bytes, or 64 KiB.',
  }),
  connectionIdleMs: setting.ms({
    key: 'kafka.connections.max.idle.ms',
    default: 600_000,
    min: 100,
    doc: 'A connection of a Kafka client without a request is closed after so long.',
  }),
  requestTimeoutMs: setting.ms({
    key: 'kafka.request.timeout.ms',
    default: 120_000,
    min: 40,
    doc: 'How long a request may take to arrive, from its first byte to its last, and how long it waits for capacity in queued.max.request.bytes. Then its connection is closed.',
  }),
  stalledReaderMs: setting.ms({
    key: 'kafka.stalled.reader.ms',
    default: 60_000,
    min: 100,
    doc: 'How long a response may wait for its client to take it. Then the connection is closed.',
  }),
  autoCreateTopics: setting.boolean({
    key: 'auto.create.topics.enable',
    default: false,
    doc: 'Whether the broker creates a missing topic, with the defaults, when a Kafka client asks for it.',
  }),
  saslMechanisms: setting.list({
    key: 'sasl.enabled.mechanisms',
    default: MECHANISMS,
    values: MECHANISMS,
    min: 1,
    doc: 'How Kafka clients may log in at a SASL listener. PLAIN and OAUTHBEARER also need TLS or a client on this machine, and OAUTHBEARER needs sasl.oauthbearer.jwks.endpoint.url.',
  }),
  maxReauthMs: setting.ms({
    key: 'connections.max.reauth.ms',
    default: 0,
    min: 0,
    doc: 'A Kafka client at a SASL listener must log in again within this time, or its next request closes its connection; 0 for never. A login with a token also ends when the token expires.',
  }),
};
