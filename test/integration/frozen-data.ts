import { deepStrictEqual } from 'node:assert';
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { LOWEST_LEVEL, NEWEST_LEVEL } from '../../src/base/model/features.ts';
import type { Client } from '../../src/client/main.ts';
import { ClusterProcesses, LONG_SESSIONS } from '../support/cluster-processes.ts';
import { checkEveryFeature, FEW_SHARDS } from '../support/every-feature.ts';
import { bucketOptions, checkLevel6 } from '../support/level-6-features.ts';
import { checkLevel7 } from '../support/level-7-features.ts';
import { checkLevel8 } from '../support/level-8-features.ts';
import { TemporaryFolder } from '../support/processes.ts';
import { archiveOf } from './directory-content.ts';

/** Long enough for the owner of a bucket to count as stopped. */
const PAUSE_MS = 300_000;

const realNow = Date.now;
const { NODE_OPTIONS = '' } = process.env;

/** Sets the wall clock of this process, and of those that it starts. */
export function setClock(nowMs: number): void {
  const aheadMs = nowMs - realNow();
  Date.now = () => realNow() + aheadMs;
  const code = `const { now } = Date; Date.now = () => now() + ${aheadMs};`;
  process.env['NODE_OPTIONS'] = `--import data:text/javascript,${encodeURIComponent(code)}`;
}

/**
 * An unpacked archive of `test/fixtures`. If it tells its time, the clock goes back to then until
 * it is disposed of, so that its schedules and deleted topics still wait.
 */
export class FrozenData extends TemporaryFolder {
  constructor(archive: string) {
    super();
    execFileSync('tar', ['-xzf', archiveOf(archive), '-C', this.path]);
    const { madeMs } = JSON.parse(readFileSync(`${this.path}/fixture.json`, 'utf8'));
    if (madeMs !== undefined) setClock(madeMs + PAUSE_MS);
  }

  /** The options of nodes with the bucket of this name, which is empty if the archive has none. */
  optionsOf(name: string): string[] {
    const bucket = `${this.path}/${name}-bucket`;
    mkdirSync(bucket, { recursive: true });
    return [...FEW_SHARDS, ...LONG_SESSIONS, ...bucketOptions(bucket)];
  }

  /** Nodes with the data directories and the bucket of this name. They are not started yet. */
  async nodes(name: string, ...more: readonly string[]): Promise<ClusterProcesses> {
    const options = [...this.optionsOf(name), ...more];
    const cluster =
      readdirSync(`${this.path}/${name}`).length === 1
        ? ClusterProcesses.alone(...options)
        : await ClusterProcesses.prepared([1, 2, 3], ...options);
    cpSync(`${this.path}/${name}`, cluster.folder.path, { recursive: true });
    return cluster;
  }

  override [Symbol.dispose](): void {
    Date.now = realNow;
    process.env['NODE_OPTIONS'] = NODE_OPTIONS;
    super[Symbol.dispose]();
  }
}

/** Checks the features up to a level, as far as a backup has them, and changes nothing. */
export async function checkFeatures(client: Client, level: number): Promise<void> {
  await checkEveryFeature(client);
  if (level >= 6) await checkLevel6(client);
  if (level >= 7) await checkLevel7(client);
  if (level >= 8) await checkLevel8(client);
}

/** Upgrades a cluster, which must be at the level to which its first start raises old data. */
export async function finishUpgrade(client: Client): Promise<void> {
  const admin = client.admin();
  // ACLs that nothing enforces need an explicit mode.
  if ((await admin.describeCaller()).mode === 'off' && (await admin.listAcls()).length > 0)
    await admin.alterBrokerConfigs({ set: { 'access.mode': 'off' } });
  deepStrictEqual(await admin.upgradeCluster(), {
    previousVersion: LOWEST_LEVEL,
    metadataVersion: NEWEST_LEVEL,
  });
}
