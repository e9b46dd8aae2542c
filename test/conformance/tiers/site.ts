import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { Decrypter, generateX25519Identity } from 'age-encryption';
import type { Store } from '../../../src/base/object-store/store.ts';
import type { Client } from '../../../src/client/main.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../../support/cluster-processes.ts';
import { MissingToolchainError } from '../check.ts';
import { execute } from '../command.ts';
import { owning, succeeds } from '../deploy/tools.ts';
import { Minio } from '../minio.ts';

export const IDS = [1, 2, 3];
const LOCATION = 's3://tiers/site';

export interface SiteOptions {
  readonly diskMb: number;
  readonly isEncrypted: boolean;
}

/** Three nodes, each on a small disk of its own, and their bucket. */
export interface Site extends AsyncDisposable {
  readonly cluster: ClusterProcesses;
  readonly client: Client;
  readonly minio: Minio;
  /** The objects as they are stored. */
  readonly store: Store;
  /** By the library, so that a search does not rely on the brokers' code. */
  decrypted(stored: Uint8Array): Promise<Uint8Array>;
}

export async function startSite(
  folder: string,
  { diskMb, isEncrypted }: SiteOptions,
): Promise<Site> {
  if (process.getuid?.() !== 0) throw new MissingToolchainError('only root can mount small disks');
  await using stack = new AsyncDisposableStack();
  const minio = stack.use(await Minio.started(folder, 'tiers'));
  await minio.enableVersioning('tiers');
  const { variables, store } = minio.destination(LOCATION);
  const identity = await generateX25519Identity();
  writeFileSync(`${folder}/key`, identity);
  const settings = [
    `remote.storage.url=${LOCATION}`,
    ...(isEncrypted ? [`remote.storage.key.file=${folder}/key`] : []),
    'remote.storage.delete.delay.ms=3000',
    'remote.log.manager.task.interval.ms=200',
    // These disks fill within seconds, and one may do so before the others.
    'broker.degraded.recovery.ms=2000',
    // Much less than a node leads, so that each replay reads the bucket.
    'remote.storage.cache.bytes=64MiB',
  ].flatMap((setting) => ['--set', setting]);
  const cluster = stack.use(await ClusterProcesses.prepared(IDS, ...LONG_SESSIONS, ...settings));
  for (const id of IDS) {
    stack.use(await mountDisk(cluster.dataDir(id), diskMb * 1e6));
    // A disk in use cannot be unmounted.
    stack.use(cluster.node(id)).variables = variables;
  }
  await cluster.start(...IDS);
  const client = stack.use(await cluster.connect());
  const decrypter = new Decrypter();
  decrypter.addIdentity(identity);
  const decrypted = async (stored: Uint8Array) =>
    isEncrypted ? decrypter.decrypt(stored) : stored;
  return owning(stack, { cluster, client, minio, store, decrypted });
}

/** In memory: a kill loses no written byte anyway, and three images on one disk stall each other. */
async function mountDisk(path: string, bytes: number): Promise<AsyncDisposable> {
  mkdirSync(path);
  await execute('mount', ['-t', 'tmpfs', '-o', `size=${bytes}`, 'tmpfs', path]).catch((error) => {
    throw new MissingToolchainError(`a small disk cannot be mounted: ${error.message}`);
  });
  return {
    async [Symbol.asyncDispose]() {
      await execute('umount', [path]);
    },
  };
}

/** Kills a node, empties its disk, and lets it join again at its next start. */
export async function loseDisk({ cluster, client }: Site, id: number): Promise<void> {
  await cluster.node(id).kill();
  const disk = cluster.dataDir(id);
  for (const name of readdirSync(disk)) rmSync(`${disk}/${name}`, { recursive: true });
  await until(`node ${id} is replaced`, () =>
    succeeds(client.admin().replaceBroker(id, { force: true })),
  );
}

/** Kills all nodes, and starts them with their clocks so far ahead. */
export async function restartAll({ cluster }: Site, aheadMs = 0): Promise<void> {
  const code = `const { now } = Date; Date.now = () => now() + ${aheadMs};`;
  const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(code)}`;
  await Promise.all(IDS.map((id) => cluster.node(id).kill()));
  for (const node of cluster.nodes.values()) node.variables = { ...node.variables, NODE_OPTIONS };
  await cluster.start(...IDS);
}
