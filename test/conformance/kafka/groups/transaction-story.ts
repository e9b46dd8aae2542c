import { deepStrictEqual, rejects } from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Errors } from '../../../../src/base/model/errors.ts';
import { until } from '../../../support/cluster-processes.ts';
import { askOnce } from '../coordinators.ts';
import type { Feature } from '../features.ts';
import type { GroupProgram } from './group-program.ts';
import { type GroupScene, PARTITIONS } from './group-scene.ts';

/**
 * Longer than a fetch of any member waits, so one that reads open transactions would have the
 * records.
 */
const OPEN_MS = 400;

/**
 * A member of a group writes transactions to the topic that it reads. The group's name is its
 * transactional id.
 */
export async function transactions(
  scene: GroupScene,
  tell: (feature: Feature, body: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const member = await scene.join();
  await scene.shared(member);
  await scene.hasRead();
  const before = member.records.length;
  const committed: string[] = [];
  const values = (): string[] => member.records.slice(before).map(([, , value]) => value);
  const write = async (writer: GroupProgram, name: string): Promise<string[]> => {
    await writer.ask('begin');
    for (const partition of [0, 1])
      await writer.ask('send', { partition, value: `${name} ${partition}` });
    return [`${name} 0`, `${name} 1`];
  };
  /** Its records stand behind all others, so the member has passed those when it has them. */
  const commit = async (writer: GroupProgram, name: string): Promise<void> => {
    committed.push(...(await write(writer, name)));
    await writer.ask('end', { commits: true });
    await member.until(`records of ${name}`, () =>
      committed.every((each) => values().includes(each)),
    );
    deepStrictEqual(values().sort(), committed.toSorted());
  };

  await tell('commit a transaction', () => commit(member, 'first'));
  await tell('abort a transaction, unseen with read_committed', async () => {
    await write(member, 'aborted');
    await sleep(OPEN_MS);
    await member.ask('end', { commits: false });
    await commit(member, 'second');
  });
  await tell('offsets in a transaction', async () => {
    const positions = PARTITIONS.map((at) => member.records.findLast(([of]) => of === at)![1] + 1);
    for (const commits of [false, true]) {
      await member.ask('begin');
      await member.ask('sendOffsets');
      deepStrictEqual(await stableOffsets(scene), undefined, 'the offsets are pending');
      await member.ask('end', { commits });
      await until('stable offsets', async () => (await stableOffsets(scene)) !== undefined);
      deepStrictEqual(await stableOffsets(scene), commits ? positions : PARTITIONS.map(() => -1));
    }
  });
  await tell('a new producer fences the old one', async () => {
    await write(member, 'fenced');
    await commit(scene.start(), 'successor');
    await rejects(member.ask('end', { commits: true }), /fenced|old epoch|newer producer/i);
  });
}

interface Offsets {
  readonly topics: readonly {
    readonly partitions: readonly { errorCode: number; committedOffset: number }[];
  }[];
}

/** Undefined while one is pending. */
async function stableOffsets({
  server,
  groupId,
  topic,
}: GroupScene): Promise<number[] | undefined> {
  const { host, port } = await askOnce(server, 'FindCoordinator', 0, { key: groupId });
  const topics = [{ name: topic, partitionIndexes: PARTITIONS }];
  const asked = { groupId, topics, requireStable: true };
  const response = (await askOnce(
    `${host}:${port}`,
    'OffsetFetch',
    7,
    asked,
  )) as unknown as Offsets;
  const { partitions } = response.topics[0]!;
  if (partitions.some(({ errorCode }) => errorCode === Errors.UNSTABLE_OFFSET_COMMIT.code)) return;
  return partitions.map(({ committedOffset }) => committedOffset);
}
