import type { TopicId } from '../../../src/base/model/ids.ts';
import type { Client } from '../../../src/client/api/client.ts';
import { topicByName } from '../../../src/core/metadata/image.ts';
import { Archive } from '../../../src/features/backup/archive.ts';
import { Cluster } from '../../../src/features/backup/cluster.ts';
import { createBackup } from '../../../src/features/backup/create.ts';
import { restoreBackup } from '../../../src/features/backup/restore.ts';
import { Transfer } from '../../../src/features/backup/transfer.ts';
import { MemoryStore } from '../../unit/features/backup/backup-world.ts';
import { sendAround } from './caller-writes.ts';
import { allDone, type Company, WRITE_MS } from './company.ts';
import { WINDOW_MS } from './deduplicated-orders.ts';
import {
  CUSTOMERS,
  DAY_MS,
  KEYS,
  LIMITS,
  type Name,
  ORDERS,
  PRICES,
  RETENTION_MS,
  type Topic,
} from './model.ts';

import { GROUP, PIPELINE } from './programs.ts';

export const EXISTS = 'TOPIC_ALREADY_EXISTS';
export const UNKNOWN = ['UNKNOWN_TOPIC_OR_PARTITION', 'UNKNOWN_TOPIC_ID'];

const CONFIGS = {
  [ORDERS]: { 'retention.ms': RETENTION_MS, 'segment.ms': DAY_MS / 2 },
  [LIMITS]: { 'cleanup.policy': 'compact', 'key.index': 'lookup', 'max.compaction.lag.ms': DAY_MS },
};

const idOf = ({ image }: Company, name: string): TopicId => topicByName(image, name)!.topicId;

/** What a service of the shop does at its start. */
function ensure(company: Company, name: Name): Promise<void> {
  const tiers = name === CUSTOMERS || name === ORDERS ? company.tierConfigs() : {};
  const window = name === ORDERS &&
    company.random.chance(0.4) && { 'deduplication.window.ms': WINDOW_MS };
  // Not for the store: the scan of the disks looks for erased events in plain text.
  const codec = company.compressionConfigs();
  const create = (client: Client) => {
    const admin = client.admin();
    const partitionCount = company.storePartitions;
    if (name === CUSTOMERS)
      return admin.createEventStore(name, {
        snapshots: true,
        partitionCount,
        configs: tiers,
        force: true,
      });
    if (name === PRICES) return admin.createTable(name, { force: true });
    return admin.createTopic({
      name,
      configs: { ...CONFIGS[name], ...tiers, ...window, ...codec },
    });
  };
  return company.change('shop', create, EXISTS);
}

async function deleteName(company: Company, name: Name, purge: boolean): Promise<void> {
  const id = topicByName(company.image, name)?.topicId;
  await company.change('shop', (client) => client.admin().deleteTopic(name, { purge }), ...UNKNOWN);
  // The purge of a store waits for nodes that are down with its erased events.
  if (purge) await company.until('a purge ends', () => !company.image.topics.has(id!));
}

const undeleteId = (company: Company, { name, id: topicId }: Topic): Promise<void> =>
  company.change(
    'shop',
    (client) => client.admin().undeleteTopic(name, { topicId }),
    EXISTS,
    ...UNKNOWN,
  );

const purgeId = (company: Company, { name, id: topicId }: Topic): Promise<void> =>
  company.change('shop', (client) => client.admin().purgeTopic(name, { topicId }), ...UNKNOWN);

export async function create(company: Company, name: Name): Promise<void> {
  const { topics } = company.model;
  company.reach('recreate', topics.findLast((topic) => topic.name === name)?.entries ?? []);
  await ensure(company, name);
  topics.push({ name, id: idOf(company, name), state: 'live', entries: [] });
}

export async function remove(company: Company, topic: Topic): Promise<void> {
  company.reach('delete', topic.entries);
  await deleteName(company, topic.name, false);
  company.model.age();
  topic.state = 'deleted';
  topic.deletedMs = company.model.nowMs();
}

/** A topic that has taken the name is deleted first. */
export async function undelete(company: Company, topic: Topic): Promise<void> {
  const other = company.model.live(topic.name);
  if (other !== undefined) await remove(company, other);
  company.reach('undelete', topic.entries);
  company.model.bringBack(topic);
  topic.state = 'live';
  await undeleteId(company, topic);
}

export async function purge(company: Company, topic: Topic): Promise<void> {
  company.reach('purge', topic.entries);
  await (topic.state === 'live' ? deleteName(company, topic.name, true) : purgeId(company, topic));
  topic.state = 'purged';
}

export async function addPartition(company: Company, topic: Topic): Promise<void> {
  const { id, name, entries } = topic;
  company.reach('more partitions', entries);
  const totalCount = company.image.topics.get(id)!.partitions.length + 1;
  const grow = () =>
    company.change(
      'shop',
      (client) =>
        client.admin().createPartitions([{ name, totalCount }], { force: true }).then(allDone),
      'INVALID_PARTITIONS',
    );
  await (company.drawsCaller(0.8) ? sendAround(company, topic, grow) : grow());
}

export async function erase(company: Company, topic: Topic): Promise<void> {
  const key = company.random.pick(KEYS);
  const events = topic.entries.filter((entry) => entry.key === key && entry.state === 'stored');
  company.reach('erase', events);
  await company.as('shop', (client) =>
    company.insist(async () => {
      const { version } = await client
        .eventStore(CUSTOMERS)
        .erase(key, { ifFinished: false, timeoutMs: WRITE_MS });
      company.note(`${key} is erased at offset ${version}`);
      const marker = company.model.add(topic, key, { markerOffset: version });
      for (const entry of events) {
        entry.state = 'erased';
        entry.erasedBy = marker;
      }
    }),
  );
}

/**
 * Backs up the cluster, deletes a topic, and restores it under its name. Then the operator keeps
 * either the copy or the original. Nobody writes meanwhile, so both have the same entries.
 */
export async function restore(company: Company, topic: Topic): Promise<void> {
  const { env } = company.world.scene;
  const { name, entries } = topic;
  const archive = new Archive(new MemoryStore());
  const warn = (text: string): void => company.note(text);
  const partsOf = (client: Client) => ({
    archive,
    warn,
    transfer: new Transfer(env),
    cluster: new Cluster(client, env, undefined, warn),
  });
  await untilGroupsAreEmpty(company);
  await company.change('operator', (client) => createBackup(partsOf(client)));
  await deleteName(company, name, false);
  company.model.age();
  company.model.bringBack(topic);
  await company.change(
    'operator',
    (client) => restoreBackup(partsOf(client), { topic: name }),
    EXISTS,
  );
  if (company.random.chance(0.4)) {
    company.note('the operator goes back to the original');
    company.reach('undelete after a restore', entries);
    await deleteName(company, name, true);
    return await undeleteId(company, topic);
  }
  company.reach('restore', entries);
  await purgeId(company, topic);
  await ensure(company, name);
  topic.id = idOf(company, name);
  for (const entry of entries) {
    entry.isInSnapshot = false;
    // The restore, and not the cleaner, has left it out.
    if (entry.state === 'erased') entry.isGone = true;
    // A restored queue may repeat jobs.
    for (const { finished, dropped } of company.model.queues)
      for (const set of [finished, dropped]) set.delete(entry);
  }
}

/** A member that could not say goodbye stays until its session ends, and a restore refuses that. */
async function untilGroupsAreEmpty(company: Company): Promise<void> {
  await company.as('operator', async (client) => {
    for (const name of [GROUP, PIPELINE])
      await company.eventually(async () => {
        const group = await client
          .admin()
          .describeGroup(name)
          .catch((error) => {
            if (error.code !== 'GROUP_ID_NOT_FOUND') throw error;
          });
        return group?.members.length ? [{ checker: 'closed members leave', problem: name }] : [];
      });
  });
}
