import type { Client } from '../../../src/client/api/client.ts';
import type { DatabaseStore, SavedState } from '../../../src/client/api/projection.ts';
import type { Checkpoint } from '../../../src/client/api/replay.ts';
import type { Running } from '../whole/caller-members.ts';
import { type Company, passing, readTopic, STRINGS } from '../whole/company.ts';

/** A program that reads one topic through many restarts. No option says what it may skip. */
export interface Reader {
  readonly kind: string;
  /** A new group begins at the oldest record that is left, whereas a replay needs the first. */
  readonly needsHistory: boolean;
  /** @param work what the program does with each record */
  start(client: Client, work: () => Promise<void>): Running;
  /** Of a group: takes back all results if it has stored no offset, as it then begins as a new one. */
  forgetIfNew?(client: Client): Promise<boolean>;
  /** The values whose work would outlast a restart. */
  results(client: Client): Promise<readonly string[]>;
}

export const resultsTopicOf = (topic: string): string => `${topic}.results`;

const memberOf = (topic: string, kind: string) =>
  ({ ...STRINGS, topics: [topic], group: `${topic}.${kind}`, sessionTimeoutMs: 3_000 }) as const;

async function hasNoOffsets(client: Client, group: string): Promise<boolean> {
  const described = await client
    .admin()
    .describeGroup(group)
    .catch((error) => {
      if (error.code !== 'GROUP_ID_NOT_FOUND') throw error;
    });
  return !described?.partitions.some(({ offset }) => offset >= 0);
}

function group(topic: string): Reader {
  const values: string[] = [];
  return {
    kind: 'group',
    needsHistory: false,
    start(client, work) {
      const member = client.consumer(memberOf(topic, 'group'));
      const done = member.run(async ({ value }) => {
        await work();
        values.push(value!);
      });
      return { done, close: () => member.close() };
    },
    async forgetIfNew(client) {
      const isNew = await hasNoOffsets(client, `${topic}.group`);
      if (isNew) values.length = 0;
      return isNew;
    },
    results: async () => values,
  };
}

function pipeline(topic: string): Reader {
  return {
    kind: 'pipeline',
    needsHistory: false,
    start(client, work) {
      const options = { ...memberOf(topic, 'pipeline'), transactionalId: topic };
      const done = client.pipeline(options, async ({ value }, out) => {
        await work();
        out.send({ topic: resultsTopicOf(topic), value });
      });
      return { done, close: () => done.close() };
    },
    forgetIfNew: (client) => hasNoOffsets(client, `${topic}.pipeline`),
    results: async (client) =>
      (await readTopic(client, resultsTopicOf(topic))).map(({ value }) => value!),
  };
}

function replay(topic: string): Reader {
  const values: string[] = [];
  let from: Checkpoint | undefined;
  return {
    kind: 'replay',
    needsHistory: true,
    start(client, work) {
      const records = client.replay(topic, { ...STRINGS, ...(from && { from }) });
      const loop = async (): Promise<void> => {
        for await (const { value } of records) {
          values.push(value!);
          if (records.hasBegun) from = records.checkpoint();
          await work();
        }
      };
      // A replay that is closed before it has begun says so.
      return { done: loop().catch(passing('CLOSED')), close: () => records.close() };
    },
    results: async () => values,
  };
}

function projection(topic: string, nextVersion: () => number): Reader {
  let saved: SavedState<string[]> | undefined;
  const store = {
    load: async () => structuredClone(saved),
    async save(next: SavedState<string[]>) {
      saved = structuredClone(next);
    },
  };
  return {
    kind: 'projection',
    needsHistory: true,
    start: (client, work) =>
      client.projection(topic, {
        ...STRINGS,
        version: nextVersion(),
        store,
        saveIntervalMs: 500,
        initial: [] as string[],
        async apply(values, { value }) {
          await work();
          return [...values, value!];
        },
      }),
    results: async () => saved?.state ?? [],
  };
}

function databaseProjection(topic: string, nextVersion: () => number): Reader {
  let database = { text: '', rows: [] as string[] };
  const store: DatabaseStore<typeof database> = {
    load: () => database.text,
    async transaction(work) {
      const [before, tx] = [database, structuredClone(database)];
      await work(tx);
      if (database !== before) throw Object.assign(new Error('a conflict'), { code: '40001' });
      database = tx;
    },
    compareAndSet(tx, { expected, next }) {
      if (tx.text !== expected) return false;
      tx.text = next;
      return true;
    },
  };
  return {
    kind: 'database projection',
    needsHistory: true,
    start: (client, work) =>
      client.databaseProjection(topic, {
        ...STRINGS,
        name: topic,
        version: nextVersion(),
        store,
        async write(records, { rows }) {
          await work();
          rows.push(...records.map(({ value }) => value!));
        },
        clear: ({ rows }) => rows.splice(0),
      }),
    results: async () => database.rows,
  };
}

export function readersOf({ random }: Company, topic: string): Reader[] {
  let version = 0;
  const nextVersion = (): number => (random.chance(0.1) ? ++version : version);
  return [group, pipeline, replay, projection, databaseProjection].map((make) =>
    make(topic, nextVersion),
  );
}
