import { afterEach, beforeEach, expect, test } from 'vitest';
import { nodeEnv } from '../../../../src/base/env/node-env.ts';
import { Errors } from '../../../../src/base/model/errors.ts';
import { groupMethods } from '../../../../src/base/rpc/api/services.ts';
import { rpcStatusOfError } from '../../../../src/base/rpc/error-message.ts';
import { silentLogger } from '../../../../src/base/telemetry/logger.ts';
import { GroupSession } from '../../../../src/client/group/group-session.ts';

/** A coordinator whose answers the test gives. */
class Coordinator {
  streams = [];

  stream(path, events) {
    expect(path).toBe(groupMethods.join.path);
    const received = [];
    const one = {
      received,
      respond: (message) => events.onMessage(groupMethods.join.response.encode(message)),
      close: (row, detail) => events.onClose(rpcStatusOfError(row, detail)),
    };
    this.streams.push(one);
    return {
      send: (bytes) => received.push(groupMethods.join.request.decode(bytes)),
      fail: (status) => events.onClose(status),
      end() {},
      pause() {},
      resume() {},
    };
  }

  async next() {
    const known = this.streams.length;
    while (this.streams.length === known) await turn();
    return this.streams.at(-1);
  }
}

const turn = () => new Promise((resolve) => setTimeout(resolve, 1));

let coordinator;
let session;
let told;
beforeEach(() => begin(60_000));
afterEach(end);

/** The coordinator does not answer by itself. */
async function end() {
  const left = session.leave();
  coordinator.streams.at(-1).close(Errors.UNKNOWN_MEMBER_ID);
  await left;
}

async function begin(sessionTimeoutMs) {
  coordinator = new Coordinator();
  told = [];
  const deps = {
    channels: {
      callAny: async () => ({ nodeId: 1 }),
      channelOf: () => coordinator,
      streamName: () => 'stream',
    },
    metadata: { refresh: async () => {} },
    logger: silentLogger,
  };
  const settings = {
    group: 'g',
    instanceId: '',
    clientId: 'c',
    rack: '',
    topics: ['t'],
    topicPattern: '',
    sessionTimeoutMs,
    rebalanceTimeoutMs: 9,
    requestTimeoutMs: 60_000,
  };
  const opened = coordinator.next();
  session = new GroupSession(settings, nodeEnv(), deps, {
    onAssigned: (partitions) => told.push(partitions.map(({ partition }) => partition).join()),
    onExpelled: () => told.push('expelled'),
    onFailed: (error) => told.push(`failed: ${error.message}`),
  });
  await opened;
}

const response = { correlationId: 1, memberId: 'm', memberEpoch: 3, commits: [] };
const assigned = (...partitions) => ({
  ...response,
  assignment: {
    partitions: partitions.map((partition) => ({
      topic: 't',
      topicId: 'i',
      partition,
      committedOffset: -1,
    })),
  },
});
const offset = { topic: 't', partition: 0, offset: 5, metadata: '' };

test('a lost stream is followed by another one, with what was not answered', async () => {
  const [first] = coordinator.streams;
  first.respond(assigned(0, 1));
  session.owns([{ topicId: 'i', partition: 0 }]);
  const committed = session.commit([offset]);
  const next = coordinator.next();
  first.close(Errors.NOT_COORDINATOR);
  const second = await next;
  expect(second.received[0]).toMatchObject({
    membership: { groupId: 'g', memberId: 'm', memberEpoch: 3 },
    owned: { partitions: [{ topicId: 'i', partition: 0 }] },
  });
  const again = second.received.at(-1);
  expect(again.commits).toMatchObject([offset]);
  second.respond({
    ...response,
    correlationId: again.correlationId,
    commits: [{ topic: 't', partition: 0 }],
  });
  await committed;
  expect(told).toEqual(['0,1']);
});

test('the session of an expelled member is over, and what it wanted to commit is refused', async () => {
  const [first] = coordinator.streams;
  first.respond(assigned(0));
  const refused = expect(session.commit([offset])).rejects.toMatchObject({
    code: 'UNKNOWN_MEMBER_ID',
  });
  first.close(Errors.FENCED_MEMBER_EPOCH);
  await refused;
  await expect(session.commit([offset])).rejects.toMatchObject({ code: 'CLOSED' });
  expect(told).toEqual(['0', 'expelled']);
});

test('a coordinator that does not answer is left for whoever coordinates now', async () => {
  await end();
  await begin(40);
  await coordinator.next();
  expect(coordinator.streams.length).toBeGreaterThan(1);
});

test('a refusal that does not pass ends the membership', async () => {
  coordinator.streams[0].close(Errors.INVALID_REGULAR_EXPRESSION, 'no (');
  await turn();
  expect(told).toEqual(['failed: group g: no (']);
  await expect(session.commit([offset])).rejects.toMatchObject({ code: 'CLOSED' });
  expect(coordinator.streams).toHaveLength(1);
});

test('who leaves before it was answered says so: it may be a member all the same', async () => {
  const [{ received, respond }] = coordinator.streams;
  const left = session.leave();
  expect(received.at(-1)).toMatchObject({ leave: true });
  respond({ ...response, correlationId: received.at(-1).correlationId });
  await left;
});

test('who leaves before it was answered does not join again for it', async () => {
  const left = session.leave();
  coordinator.streams[0].close(Errors.NOT_COORDINATOR);
  await left;
  expect(coordinator.streams).toHaveLength(1);
});
