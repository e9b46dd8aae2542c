import { keyMethods } from '../../../src/rpc/api/services.ts';
import type {
  KeyAppended,
  KeyRead,
  KeyRecords,
  KeyVersion,
} from '../../../src/rpc/generated/varve/v1/key.ts';
import { type Method, openStream } from '../../../src/rpc/method.ts';
import type { Scene } from '../actors/scene.ts';
import type { Append, SeenRecord, Versions } from './key-history.ts';
import { type KeyTopic, partitionOfKey } from './key-topics.ts';

type Caller = Pick<Scene, 'env' | 'transport'>;

/** One attempt at one broker, on a connection of its own. Undefined if no answer comes in time. */
function ask<Request, Response>(
  { env, transport }: Caller,
  address: string,
  method: Method<Request, Response>,
  request: Request,
  patienceMs: number,
): Promise<Response | undefined> {
  const channel = transport.connect(address, { maxMessageBytes: 16 * 1024 * 1024 });
  const { promise, resolve } = Promise.withResolvers<Response | undefined>();
  const giveUp = (): void => resolve(undefined);
  const timer = env.timers.after(patienceMs, giveUp);
  const events = { onMessage: resolve, onDrain() {}, onEnd() {}, onClose: giveUp };
  openStream(channel, method, events).send(request);
  return promise.finally(() => {
    timer.cancel();
    void channel.close();
  });
}

export async function appendAt(
  caller: Caller,
  address: string,
  { id, topic, records, conditions }: Append,
  patienceMs: number,
): Promise<KeyAppended | undefined> {
  const append = {
    ...{ ...placeOf(topic, records[0]!.key), id, timeoutMs: 0 },
    records: records.map(({ key, value }) => ({
      ...{ key: Buffer.from(key), value: value === null ? undefined : Buffer.from(value) },
      ...{ headers: [], offset: 0, timestampMs: 0 },
    })),
    conditions: [...conditions].map(([key, version]) => ({
      key: Buffer.from(key),
      version: version === 'none' ? undefined : version,
    })),
  };
  const request = { appends: [append] };
  return (await ask(caller, address, keyMethods.append, request, patienceMs))?.appends[0];
}

export const keyRead = (topic: KeyTopic, key: string, more: Partial<KeyRead> = {}): KeyRead => ({
  ...{ ...placeOf(topic, key), key: Buffer.from(key) },
  ...{ backwards: false, limit: 0, stale: false, maxWaitMs: 0, appendId: '' },
  ...more,
});

export async function readAt(
  caller: Caller,
  address: string,
  read: KeyRead,
  patienceMs: number,
): Promise<KeyRecords | undefined> {
  return (await ask(caller, address, keyMethods.readKey, { reads: [read] }, patienceMs))?.reads[0];
}

const placeOf = (topic: KeyTopic, key: string) => ({
  ...{ correlationId: 1, topic: topic.name, topicId: '' },
  partition: partitionOfKey(topic, key),
});

export const versionsIn = (versions: readonly KeyVersion[]): Versions =>
  new Map(versions.map(({ key, version }) => [`${Buffer.from(key)}`, version ?? 'none']));

export const recordsIn = ({ records }: KeyRecords): SeenRecord[] =>
  records.map(({ offset, value }) => ({
    offset,
    value: value === undefined ? null : `${Buffer.from(value)}`,
  }));
