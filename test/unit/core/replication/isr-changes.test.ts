import { expect, test } from 'vitest';
import { Errors, type ProtocolError } from '../../../../src/base/model/errors.ts';
import { IsrChanges } from '../../../../src/core/replication/isr-changes.ts';
import { recordingLogger } from '../../../support/recording-logger.ts';
import { ReplicaWorld } from './replica-world.ts';

/**
 * A leader whose replica 3 has caught up and is not in sync, and a controller that answers as it is
 * told.
 */
async function withReplicaToJoin() {
  const world = await ReplicaWorld.open();
  world.elect(1, 1, { isr: [1, 2] });
  world.append(1);
  await world.replicated(1);
  const { partition, logs, lines } = world.replica(1);
  const asked: string[] = [];
  const responses: (() => Promise<readonly ProtocolError[]>)[] = [];
  const changes = new IsrChanges({
    ...logs.env,
    logger: recordingLogger(lines),
    canJoin: () => true,
    controller: {
      changeIsr: (wanted) => {
        asked.push(wanted.map(({ followers }) => followers.map(({ nodeId }) => nodeId)).join());
        return responses.shift()?.() ?? new Promise(() => {});
      },
    },
  });
  return { world, partition, changes, asked, responses };
}

test('a replica that has caught up is proposed, once', async () => {
  const { world, partition, changes, asked } = await withReplicaToJoin();
  changes.check(partition);
  changes.check(partition);
  await world.pass(5_000);
  changes.check(partition);
  await world.pass(5_000);
  expect(asked).toEqual(['2,3']);
});

test('a change that the controller has made is not asked for again before the metadata tell of it', async () => {
  const { world, partition, changes, asked, responses } = await withReplicaToJoin();
  responses.push(async () => [Errors.NONE]);
  changes.check(partition);
  await world.pass(5_000);
  changes.check(partition);
  await world.pass(5_000);
  expect(asked).toEqual(['2,3']);
});

test('a refused change is asked for again after a while', async () => {
  const { world, partition, changes, asked, responses } = await withReplicaToJoin();
  responses.push(async () => [Errors.INELIGIBLE_REPLICA]);
  responses.push(async () => [Errors.NONE]);
  changes.check(partition);
  await world.pass(5_000);
  expect(asked).toEqual(['2,3', '2,3']);
});

test('while it is not known what became of a change its new member holds up the high watermark', async () => {
  const { world, partition, changes, responses } = await withReplicaToJoin();
  responses.push(() => Promise.reject(new Error('the answer was lost')));
  changes.check(partition);
  await world.pass(10);
  world.crash(3);
  const before = partition.highWatermark;
  world.append(1);
  await world.pass(5_000);
  expect(partition.highWatermark).toBe(before);
  world.elect(1, 1, { isr: [1, 2] });
  expect(partition.highWatermark, 'the metadata rule it out').toBe(before + 1);
});

test('nobody is asked after the stop', async () => {
  const { world, partition, changes, asked } = await withReplicaToJoin();
  changes.check(partition);
  changes.stop();
  await world.pass(5_000);
  expect(asked).toEqual([]);
});
