import type { Grant } from '../base/model/grants.ts';
import type { Logger } from '../base/telemetry/logger.ts';
import type { TopicSpec } from '../client/api/admin-topics.ts';
import type { ConnectOptions } from '../client/api/client.ts';
import { connect } from '../client/connect.ts';
import { argumentError } from '../client/errors.ts';
import { onlyKnown, wholeNumber } from '../client/options.ts';

/**
 * Topics by name, each with its number of partitions, its kind (an event store or a table), or all
 * that `createTopic` takes.
 */
export type TestTopics = {
  readonly [name: string]: number | 'events' | 'table' | Omit<TopicSpec, 'name'>;
};

/** The options of both `startBroker` and `startCluster`. */
export interface TestOptions {
  /** Topics that exist when the start resolves, such as `{ orders: 3 }`. */
  readonly topics?: TestTopics;
  /**
   * The path of a file for `varve apply`, which is applied after `topics`. Its numbers of replicas
   * are lowered to the number of nodes.
   */
  readonly apply?: string | URL;
  /**
   * Passwords by user name. With it or with `grants`, rights are enforced, and Kafka's clients log
   * in with SASL.
   */
  readonly users?: { readonly [name: string]: string };
  /** What `admin.grant` takes, such as `[{ user: 'shop', producer: 'orders' }]`. */
  readonly grants?: readonly Grant[];
  /** Whether to serve JSON over HTTP, on a free port of the loopback; false if left out. */
  readonly httpApi?: boolean;
  /** Settings of a node by key, such as `{ 'log.segment.bytes': '1MiB' }`. */
  readonly settings?: { readonly [key: string]: string | number | boolean };
  /** Where the nodes log; a pino logger will do. Warnings of the process if left out. */
  readonly logger?: Logger;
}

/** The login of a super user with a random password, for the setup and the checks of a test. */
export interface AdminAuth {
  /** The name of the super user. */
  readonly username: string;
  /** Another one at each start. */
  readonly password: string;
}

/** Where a test reaches its brokers with all rights. */
export type AdminTarget = Pick<ConnectOptions, 'brokers' | 'auth'>;

export const adminTarget = (brokers: string[], auth: AdminAuth | undefined): AdminTarget =>
  auth === undefined ? { brokers } : { brokers, auth };

/** Where a node in a test differs from the defaults. */
export const testSettings: Readonly<Record<string, string>> = {
  'http.listener': '',
  // Loading reflection takes longer than the rest of the start.
  'grpc.reflection.enable': 'false',
  'log.scrub.bytes.per.second': '0',
  // In memory the journal saves no time, and would hold a second copy of the records.
  'log.journal.commit.max.bytes': '0',
  // As `varve local` and Kafka do.
  'auto.create.topics.enable': 'true',
};

export const settingTexts = ({ settings = {}, httpApi }: TestOptions): Record<string, string> => ({
  ...(httpApi ? { 'http.api.listener': '127.0.0.1:0' } : {}),
  ...Object.fromEntries(Object.entries(settings).map(([key, value]) => [key, String(value)])),
});

export function topicSpecs(topics: TestTopics = {}): TopicSpec[] {
  if (typeof topics !== 'object' || topics === null || Symbol.iterator in topics) {
    throw argumentError('`topics` gives the partitions by topic name, such as { orders: 3 }');
  }
  return Object.entries(topics).map(([name, given]) => {
    if (given === 'events' || given === 'table')
      return { name, partitionCount: 1, configs: { 'key.index': given } };
    const spec = typeof given === 'object' && given !== null ? given : { partitionCount: given };
    const names = { partitionCount: true, replicationFactor: true, configs: true };
    onlyKnown(`topic ${name}`, spec, names);
    if ('partitionCount' in spec) {
      wholeNumber(`the number of partitions of ${name}`, spec.partitionCount!, { min: 1 });
    }
    return { ...spec, name };
  });
}

/** Leaves a topic as it is if it exists: a broker may start on a folder that it has used before. */
export async function createResources(
  target: AdminTarget,
  specs: TopicSpec[],
  { apply, settings }: TestOptions,
): Promise<void> {
  if (specs.length === 0 && apply === undefined) return;
  const client = await connect({ ...target, tracing: false });
  try {
    if (specs.length > 0) await client.admin().createTopics(specs);
    if (apply === undefined) return;
    // Loading the YAML parser takes longer than the start of a broker.
    const { applyFile } = await import('./apply-file.ts');
    const hasBucket = Boolean(settings?.['remote.storage.url']);
    await applyFile(client.admin(), apply, { nodes: target.brokers.length, hasBucket });
  } finally {
    await client.close();
  }
}
