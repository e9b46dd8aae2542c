import { expect } from 'vitest';
import type { Client } from '../../../../../src/client/api/client.ts';
import {
  hasReservedPrefix,
  topicByName,
  topicsByName,
} from '../../../../../src/core/metadata/image.ts';
import { Archive } from '../../../../../src/features/backup/archive.ts';
import { Cluster } from '../../../../../src/features/backup/cluster.ts';
import {
  promoteFromStandby,
  type RestoreOptions,
  restoreBackup,
} from '../../../../../src/features/backup/restore.ts';
import {
  type FollowOptions,
  followBackups,
} from '../../../../../src/features/backup/standby/follow.ts';
import { anotherClient, type ClusterOptions } from '../../../../support/client-world.ts';
import { type BackupWorld, backupWorld, strings } from '../backup-world.ts';
import { drain, offsetsOf } from '../restore/readers.ts';

export const COMPACTED = {
  'cleanup.policy': 'compact',
  'delete.retention.ms': '1000',
  'min.cleanable.dirty.ratio': '0',
};
const SETTINGS = { 'log.cleaner.backoff.ms': '500', 'min.insync.replicas': '1' };

export const imageOf = ({ cluster }: BackupWorld) =>
  cluster.servers.node(1).server!.broker.services.replicas.image;

export const topicsOf = (world: BackupWorld) =>
  topicsByName(imageOf(world)).filter(({ name }) => !hasReservedPrefix(name));

/** Runs `--follow` whenever the time of that world passes. */
export function startFollower(world: BackupWorld, client: Client, options: FollowOptions = {}) {
  const stopping = new AbortController();
  let event = Promise.withResolvers<string>();
  const tell = (text: string): void => {
    event.resolve(text);
    event = Promise.withResolvers();
  };
  const warn = (text: string): void => {
    world.warnings.push(text);
    if (text.includes('keeps trying')) tell(text);
  };
  const cluster = new Cluster(client, world.env, stopping.signal, warn);
  const deps = { ...world.depsOf(client), archive: new Archive(world.store), warn, cluster };
  const ended = followBackups(deps, options, async ({ id }) => tell(id));
  return {
    deps,
    ended,
    /** The id of the next applied backup, the text of a failure, or why the command has ended. */
    next: () => world.run(Promise.race([event.promise, ended])),
    abort: () => stopping.abort(),
  };
}

/** The hook may wait, or throw. */
export function beforeCalls(cluster: Cluster, hook: (method, request) => unknown): void {
  for (const [at, name] of ['callAny', 'call'].entries()) {
    const call = cluster[name].bind(cluster);
    cluster[name] = async (...all) => {
      await hook(all[at], all[at + 1]);
      return await call(...all);
    };
  }
}

/** An original and its standby. Each has its own virtual time. */
export async function twoSites(options: ClusterOptions = {}, ofStandby: ClusterOptions = {}) {
  const original = await backupWorld({ settings: SETTINGS, ...options });
  const standby = await original.another({ seed: 2, settings: SETTINGS, ...ofStandby });
  /** Follows until the newest backup is applied or has failed. Returns the bytes that it copied. */
  const follow = async (own: FollowOptions = {}): Promise<number> => {
    const follower = startFollower(standby, standby.client, own);
    await follower.next();
    follower.abort();
    await standby.run(follower.ended);
    return follower.deps.transfer.doneBytes;
  };
  return {
    original,
    standby,
    store: original.store,
    follow,
    /** Ends a promotion after so many calls, or else before its last. Returns true for the latter. */
    async kill(calls: number, own: RestoreOptions = {}): Promise<boolean> {
      const deps = standby.depsOf(standby.client);
      const killed = new Error('killed');
      beforeCalls(deps.cluster, (_, request) => {
        if (calls-- <= 0 || request.standby?.isPromoted) throw killed;
      });
      await standby
        .run(restoreBackup(deps, { ...own, promotes: true }))
        .catch((error) => expect(error).toBe(killed));
      return calls >= 0;
    },
    /** Backs up and follows. */
    async sync(own: { full?: boolean } = {}) {
      const { id, timeMs } = await original.backUp(own);
      const copied = await follow();
      expect(imageOf(standby).standby?.appliedMs, `${standby.warnings}`).toBe(timeMs);
      return { id, copied };
    },
    /** Promotes, and compares all that clients can read with a plain restore of that backup. */
    async promote(own: RestoreOptions = {}) {
      const { plan, copied } = await standby.restore(own);
      return { ...(await compare(plan, own)), copied };
    },
    /** The same, without the destination. */
    async promoteAlone() {
      const { archive: _, ...deps } = standby.depsOf(standby.client);
      return await compare((await standby.run(promoteFromStandby(deps, {}))).plan);
    },
  };

  async function compare(plan, own: RestoreOptions = {}) {
    expect(topicByName(imageOf(standby), '__standby_files')).toBeUndefined();
    const plain = await original.another({ seed: 3, settings: SETTINGS });
    await plain.restore({ ...own, backup: plan.backup });
    const state = await readableState(standby);
    expect(state).toEqual(await readableState(plain));
    expect(standby.cluster.errors).toEqual([]);
    return { ...state, plan };
  }
}

export type TwoSites = Awaited<ReturnType<typeof twoSites>>;

/** Each cluster compacts and erases at its own pace, so such topics are read by key. */
async function readableState(given: BackupWorld) {
  const world = { ...given, client: await anotherClient(given) };
  const { run, admin, client, cluster } = world;
  const { queues, access } = imageOf(world);
  const records: Record<string, unknown> = {};
  const topics: Record<string, unknown> = {};
  for (const { name, configs, ownConfigs, kind, partitions, restore } of topicsOf(world)) {
    const ranges = partitions.map(({ leader }, at) => {
      const { replicas } = cluster.servers.node(leader!).server!.broker.services;
      const { logStartOffset, logEndOffset } = replicas.partition(name, at)!.log;
      return [logStartOffset, logEndOffset];
    });
    topics[name] = { configs, ownConfigs, kind, restore, ranges };
    const all = [];
    for (const partition of partitions.keys())
      all.push(...(await cluster.records(name, partition)));
    const last = new Map(all.map((record) => [record.key!, record]));
    let read =
      configs.get('cleanup.policy') === 'compact'
        ? all.filter((record) => last.get(record.key!) === record && record.value !== null)
        : all;
    if (kind === 'events') {
      read = [];
      for (const key of [...last.keys()].sort())
        read.push(...(await run(Array.fromAsync(client.eventStore(name, strings).read(key)))));
    }
    records[name] = read.map(({ offset, key, value }) => `${offset}:${key}=${value}`);
  }
  const groups: Record<string, number[]> = {};
  for (const { groupId } of (await run(admin.listGroups())).groups)
    groups[groupId] = await offsetsOf(world, groupId);
  // The scheduled records become jobs.
  cluster.servers.scheduler.skippedMs += 7 * 3_600_000;
  const jobs: Record<string, string[]> = {};
  for (const name of queues.keys()) jobs[name] = await drain(world, name);
  return { topics, records, groups, jobs, users: [...access.users.keys()].sort() };
}
