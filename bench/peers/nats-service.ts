import { crc32 } from 'node:zlib';
import {
  COMMIT_INTERVAL_MS,
  GROUP,
  HEADERS,
  type OrderEvent,
  type ServiceClient,
} from '../load/service-events.ts';
import { gathering } from './gathering.ts';
import { whenElected } from './nats-election.ts';
import { nodeClients } from './node-clients.ts';

const require = nodeClients();
const { connect, headers } = require('@nats-io/transport-node');
const { jetstream, jetstreamManager } = require('@nats-io/jetstream');
// The function that the package `@synadiaorbit/fastingest` makes public.
const { startFastIngest } = require('@nats-io/jetstream/internal');

const STREAM = 'EVENTS';
/**
 * What a member asks for with each pull, and how many events share an acknowledgement of the
 * server.
 */
const WINDOW = 2_000;
/** The server's limit for an atomic batch, whose messages share an fsync. */
const MAX_ATOMIC = 1_000;

interface Message {
  json(): OrderEvent;
  ack(): void;
}

// Otherwise the client takes a stack trace for each request.
const open = (servers: string, ca?: string) =>
  connect({ servers, noAsyncTraces: true, ...(ca && { tls: { ca } }) });

/**
 * A partition is a subject of one stream. Each member has a durable consumer for its share of them.
 */
export const client: ServiceClient = {
  async openSender({ ca, server, replicas, partitions, clients, mode }) {
    const connection = await open(server, ca);
    const manager = await jetstreamManager(connection, { checkAPI: false });
    await whenElected(() =>
      manager.streams.add({
        name: STREAM,
        subjects: ['events.>'],
        storage: 'file',
        num_replicas: replicas,
        ...(mode === 'fsync' ? { allow_atomic: true } : { allow_batched: true }),
      }),
    );
    const names = Array.from({ length: clients }, (_, index) => `${GROUP}-${index}`);
    for (const [index, name] of names.entries()) {
      // With replicas, the servers would agree on each delivery. Kafka's offsets have one replica
      // here, too.
      const config = { durable_name: name, filter_subject: `events.${index}.*`, num_replicas: 1 };
      // Like an offset, an acknowledgement then covers all events before it.
      const acks = { ack_policy: 'all', max_ack_pending: -1 };
      await whenElected(() => manager.consumers.add(STREAM, { ...config, ...acks }));
    }
    const subjects = Array.from({ length: partitions }, (_, at) => `events.${at % clients}.${at}`);
    const messageOf = (event: OrderEvent) => {
      const own = headers();
      own.set('key', event.customer);
      own.set('source', HEADERS.source);
      return [
        subjects[crc32(event.customer) % partitions],
        JSON.stringify(event),
        { headers: own },
      ] as const;
    };
    // One batch lasts for the whole run. The server confirms its events now and then, and at its
    // end.
    let batch:
      | { add(...message: unknown[]): Promise<unknown>; end(): Promise<unknown> }
      | undefined;
    const ingest = async (events: readonly OrderEvent[]): Promise<void> => {
      for (const event of events) {
        const [subject, payload, options] = messageOf(event);
        if (batch !== undefined) await batch.add(subject, payload, options);
        else {
          const flow = { allowGaps: false, ackInterval: WINDOW };
          batch = await startFastIngest(connection, subject, payload, { ...options, ...flow });
        }
      }
    };
    const stream = jetstream(connection, { timeout: 30_000 });
    const publishAtomically = async (events: readonly OrderEvent[]): Promise<void> => {
      for (let at = 0; at < events.length; at += MAX_ATOMIC) {
        const [first, ...others] = events.slice(at, at + MAX_ATOMIC).map(messageOf);
        const last = others.pop();
        if (last === undefined) await stream.publish(...first!);
        else {
          const atomic = await stream.startBatch(...first!);
          for (const message of others) atomic.add(...message);
          await atomic.commit(...last);
        }
      }
    };
    return {
      send: gathering(mode === 'fsync' ? publishAtomically : ingest),
      async uncommitted() {
        await batch?.end();
        batch = undefined;
        const all = await Promise.all(names.map((name) => manager.consumers.info(STREAM, name)));
        return all.reduce((sum, each) => sum + each.num_pending + each.num_ack_pending, 0);
      },
    };
  },

  async join({ ca, server, partitions, clients }, index, handle) {
    const consumer = await jetstream(await open(server, ca)).consumers.get(
      STREAM,
      `${GROUP}-${index}`,
    );
    let newest: Message | undefined;
    const callback = (message: Message): void => {
      handle(message.json());
      newest = message;
    };
    await consumer.consume({ max_messages: WINDOW, callback });
    setInterval(() => newest?.ack(), COMMIT_INTERVAL_MS);
    return () => partitions / clients;
  },
};
