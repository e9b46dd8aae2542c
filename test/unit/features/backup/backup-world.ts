import {
  type GetOptions,
  type Store,
  type StoredObject,
  StoreError,
} from '../../../../src/base/object-store/store.ts';
import type { Client } from '../../../../src/client/api/client.ts';
import { Archive, PAGING, type Paging } from '../../../../src/features/backup/archive.ts';
import { Cluster } from '../../../../src/features/backup/cluster.ts';
import { createBackup } from '../../../../src/features/backup/create.ts';
import { walkFiles } from '../../../../src/features/backup/file-walk.ts';
import { entriesOf, type Manifest } from '../../../../src/features/backup/manifest.ts';
import { pruneBackups } from '../../../../src/features/backup/prune.ts';
import { keeping } from '../../../../src/features/backup/prune-rules.ts';
import { type RestoreOptions, restoreBackup } from '../../../../src/features/backup/restore.ts';
import { Transfer } from '../../../../src/features/backup/transfer.ts';
import { anotherClient, type ClusterOptions, clientWorld } from '../../../support/client-world.ts';

export class MemoryStore implements Store {
  readonly location = 'memory';
  /** A test sets it to pass for a folder. */
  folder: string | undefined;
  readonly objects = new Map<string, Uint8Array>();
  /** Runs before each `put` and `get`. It may wait, or throw. */
  before: (action: 'put' | 'get', name: string) => unknown = () => {};

  /** The store's own clock. */
  nowMs = (): number => 0;
  readonly modifiedMs = new Map<string, number>();
  readonly archived = new Set<string>();
  readonly temporary = new Set<string>();

  get dataFiles(): string[] {
    return [...this.objects.keys()].filter((name) => name.startsWith('data/'));
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    await this.before('put', name);
    this.objects.set(name, new Uint8Array(bytes));
    this.modifiedMs.set(name, this.nowMs());
    this.archived.delete(name);
  }

  async get(name: string, { range }: GetOptions = {}): Promise<Uint8Array | undefined> {
    await this.before('get', name);
    if (this.archived.has(name)) throw new StoreError(`cannot read ${name}: InvalidObjectState`);
    return this.objects.get(name)?.slice(range?.start, range && range.start + range.length);
  }

  async *list(folder: string): AsyncIterable<StoredObject> {
    for (const [name, { length }] of this.objects)
      if (name.startsWith(folder))
        yield {
          name,
          bytes: length,
          modifiedMs: this.modifiedMs.get(name) ?? 0,
          isArchived: this.archived.has(name),
          isTemporary: this.temporary.has(name),
        };
  }

  async remove(name: string): Promise<void> {
    this.objects.delete(name);
  }

  /** Makes the `count`-th access to a data file from now on fail, and all later ones. */
  failAt(count: number, only?: 'put'): void {
    let left = count;
    this.before = (action, name) => {
      if (action === (only ?? action) && name.startsWith('data/') && --left <= 0)
        throw new Error('the store has failed');
    };
  }

  heal(): void {
    this.before = () => {};
  }
}

/** All chunks but the last go into pages. */
export const TINY_PAGES: Paging = { ...PAGING, chunksPerPage: 3, minMoved: 1, maxInline: 1 };

export const strings = { key: 'string', value: 'string' } as const;

/**
 * Brokers on virtual time, with a store for their backups. Worlds that share it restore each other.
 */
export async function backupWorld(
  options: ClusterOptions & { paging?: Paging } = {},
  store = new MemoryStore(),
) {
  const settings = { 'offsets.topic.num.partitions': '2', ...options.settings };
  const world = await clientWorld({ ...options, settings });
  const { run, env, client } = world;
  const archive = new Archive(store, options.paging);
  const warnings: string[] = [];
  const producer = client.producer(strings);
  const warn = (text: string) => void warnings.push(text);
  const depsOf = (own: Client, rate?: number) => ({
    archive,
    warn,
    transfer: new Transfer(env, rate),
    cluster: new Cluster(own, env, undefined, warn),
  });
  /** Each command has a client of its own, as on the command line. */
  const command = async <T>(work: (own: Client) => Promise<T>, auth?: object): Promise<T> => {
    const own = await anotherClient(world, auth && { auth: auth as never });
    try {
      return await run(work(own));
    } finally {
      await run(own.close());
    }
  };
  return {
    ...world,
    store,
    archive,
    warnings,
    producer,
    depsOf,
    admin: client.admin(),
    backUp: ({ full, rate, auth }: { full?: boolean; rate?: number; auth?: object } = {}) =>
      command(async (own) => {
        const deps = depsOf(own, rate);
        return { ...(await createBackup(deps, full)), copied: deps.transfer.doneBytes };
      }, auth),
    /** Promotes a standby, unless the options say otherwise. */
    restore: ({ auth, ...wanted }: RestoreOptions & { auth?: object } = {}) =>
      command(async (own) => {
        const deps = depsOf(own);
        const { standby } =
          world.cluster.servers.node(1).server?.broker.services.replicas.image ?? {};
        const promotes = standby !== undefined && wanted.topic === undefined;
        return {
          ...(await restoreBackup(deps, { promotes, ...wanted })),
          copied: deps.transfer.doneBytes,
        };
      }, auth),
    prune: ({ keep = 1, keepMs = 0, isDryRun = false } = {}) =>
      run(
        pruneBackups(
          { archive, env, warn },
          { stays: keeping(keep, env.clock.wallMs() + 1 - keepMs), isDryRun },
        ),
      ),
    /** Sends `key=value`, or a tombstone for `key`, each as a batch. */
    async send(topic: string, texts: readonly string[], more: object = {}): Promise<void> {
      for (const text of texts) {
        const [key, value = null] = text.split('=');
        await run(producer.send({ topic, partition: 0, key: key!, value, ...more }));
      }
    },
    /** `offset:key=value` */
    async read(topic: string, partition = 0): Promise<string[]> {
      const records = await world.cluster.records(topic, partition);
      return records.map(({ offset, key, value }) => `${offset}:${key}=${value}`);
    },
    log: (topic: string, nodeId = 1) =>
      world.cluster.servers.node(nodeId).server!.broker.services.replicas.partition(topic, 0)!.log,
    /** An empty cluster with the same store. */
    another: (own: ClusterOptions = {}) => backupWorld(own, store),
  };
}

export type BackupWorld = Awaited<ReturnType<typeof backupWorld>>;

/** So many records of 100 KB. */
export const large = (count: number, key = 'k'): string[] =>
  Array.from({ length: count }, (_, n) => `${key}${n}=${'x'.repeat(100_000)}`);

/** The file of each chunk and page of these backups. */
export async function filesOf(archive: Archive, ...manifests: Manifest[]): Promise<string[]> {
  const names: string[] = [];
  await walkFiles(
    archive,
    manifests.flatMap(({ topics }) => entriesOf(topics)),
    {
      visit: (files) => void names.push(...files.map(({ name }) => name)),
    },
  );
  return names;
}
