import { nodeEnv } from '../../../src/base/env/node-env.ts';
import { groupMethods, transactionMethods } from '../../../src/base/rpc/api/services.ts';
import { GrpcTransport } from '../../../src/base/rpc/grpc/grpc-transport.ts';
import { call, type Method } from '../../../src/base/rpc/method.ts';
import { partitionOfKey } from '../../../src/core/coordinator/shard-topic.ts';
import {
  GROUPS_TOPIC,
  SCHEDULED_TOPIC,
  TRANSACTIONS_TOPIC,
} from '../../../src/core/metadata/image.ts';
import { sleep } from '../../load/clock.ts';
import { PARTITIONS, type Scene, type StateLoad, TOPIC } from './state-load.ts';

const AT_A_TIME = 64;
const ATTEMPTS = 120;
/** A refusal leaves no state, so after so many calls in a row the remaining ones are left out. */
const ENOUGH_REFUSALS = 2_000;
const RECORDS_PER_CALL = 1_000;
const TOMORROW_MS = 86_400_000;

/** Each group commits an offset for each partition. */
export const groups: StateLoad = async (scene) => {
  await scene.client.admin().resetGroupOffsets('first', [{ topic: TOPIC, to: 'earliest' }]);
  const coordinators = coordinatorsOf(scene, GROUPS_TOPIC);
  const commit = async (n: number): Promise<void> => {
    const groupId = `group-${n}`;
    const offsets = Array.from({ length: PARTITIONS }, (_, partition) => ({
      ...{ topic: TOPIC, partition },
      ...{ offset: n, metadata: '' },
    }));
    await coordinators(groupId, groupMethods.resetOffsets, { groupId, offsets }, (response) => {
      const error = response.offsets.find((each) => each.error !== undefined)?.error;
      if (error !== undefined) throw new Error(error.message);
    });
  };
  const { taken, text } = await offer(scene.scaled(200_000), commit);
  await commit(taken[0]!);
  return async () => {
    const waited = await restore(scene, GROUPS_TOPIC);
    await forAll(taken, async (n) => {
      const groupId = `group-${n}`;
      const { offsets } = await coordinators(groupId, groupMethods.describeGroup, { groupId });
      if (offsets.filter(({ offset }) => offset === n).length < PARTITIONS)
        throw new Error(`${groupId} has lost offsets`);
    });
    return `groups: ${text}; ${waited}; all offsets are there`;
  };
};

/** Each id is used once. It has 1,000 characters, as a million calls would take a quarter of an hour. */
export const transactionalIds: StateLoad = async (scene) => {
  const admin = scene.client.admin();
  await using first = scene.client.producer({ transactionalId: 'first' });
  await first.transaction((tx) => tx.send({ topic: TOPIC, value: null }));
  const coordinators = coordinatorsOf(scene, TRANSACTIONS_TOPIC);
  const idOf = (n: number): string => `${n}`.padStart(1_000, 'x');
  const init = (n: number) =>
    coordinators(idOf(n), transactionMethods.initTransactions, {
      transactionalId: idOf(n),
      timeoutMs: 60_000,
      previous: undefined,
    });
  const { taken, text } = await offer(scene.scaled(1_900_000), init);
  await first.transaction((tx) => tx.send({ topic: TOPIC, value: null }));
  return async () => {
    const waited = await restore(scene, TRANSACTIONS_TOPIC);
    const sample = taken.filter((_, at) => at % 100 === 0);
    await forAll(sample, (n) => admin.describeTransaction(idOf(n)));
    return `ids: ${text}; ${waited}; each hundredth was looked up`;
  };
};

/** Records of one topic that are due tomorrow. Another topic must still get one through. */
export const schedules: StateLoad = async (scene) => {
  const admin = scene.client.admin();
  const producer = scene.client.producer();
  const schedule = (topic: string, id: string) =>
    producer.schedule({ topic, id, value: null, delayMs: TOMORROW_MS });
  const { taken, text } = await offer(
    scene.scaled(230_000),
    async (n) => {
      const calls = Array.from({ length: RECORDS_PER_CALL }, (_, at) =>
        schedule(TOPIC, `${n}.${at}`),
      );
      const failures = (await Promise.allSettled(calls)).filter(
        (each) => each.status === 'rejected',
      );
      if (failures.length > 0) throw failures[0]!.reason;
    },
    8,
  );
  await admin.createTopic({ name: 'reminders', partitionCount: 1 });
  await schedule('reminders', 'a');
  return async () => {
    const waited = await restore(scene, SCHEDULED_TOPIC);
    const sample = taken.filter((_, at) => at % 10 === 0);
    await forAll(sample, async (n) => {
      const listed = await admin.listSchedules(TOPIC, { id: `${n}.0`, timeoutMs: 300_000 });
      if (listed.schedules.length === 0) throw new Error(`record ${n}.0 is lost`);
    });
    return `thousands of records: ${text}; ${waited}; ${sample.length} were looked up`;
  };
};

const isRefusal = (error: unknown): boolean => /no memory|used its share/.test(`${error}`);

async function offer(count: number, add: (n: number) => Promise<unknown>, atATime = AT_A_TIME) {
  const taken: number[] = [];
  const enough = (ENOUGH_REFUSALS * atATime) / AT_A_TIME;
  let [next, refusals] = [0, 0];
  const work = async (): Promise<void> => {
    while (next < count && refusals < enough) {
      const n = next++;
      try {
        await add(n);
        taken.push(n);
        refusals = 0;
      } catch (error) {
        if (!isRefusal(error)) throw error;
        refusals++;
      }
    }
  };
  await Promise.all(Array.from({ length: atATime }, work));
  return { taken, text: `${taken.length} of ${next} were taken` };
}

async function forAll(all: readonly number[], check: (n: number) => Promise<unknown>) {
  const left = all.values();
  const work = async (): Promise<void> => {
    for (const n of left) await check(n);
  };
  await Promise.all(Array.from({ length: AT_A_TIME }, work));
}

/** Starts the killed node, and waits until it has its shards back. */
async function restore({ nodes, client }: Scene, topic: string): Promise<string> {
  const admin = client.admin();
  const waiting = async (): Promise<number> =>
    (await admin.checkHealth()).problems
      .filter(({ kind }) => kind === 'partition-stopped')
      .reduce((sum, { partitions }) => sum + partitions.length, 0);
  const count = await waiting();
  await nodes.start(3);
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    await sleep(3_000);
    await admin.electLeaders();
    const { partitions } = await admin.describeTopic(topic);
    const isBack = partitions.every(({ leaderId, replicaIds }) => leaderId === replicaIds[0]);
    if (isBack && (await waiting()) === 0) return `${count} shards waited for the third node`;
  }
  throw new Error('shards still wait for memory');
}

/** Calls the coordinator of a key directly, which costs far less than a client's method. */
function coordinatorsOf({ nodes, client }: Scene, topic: string) {
  const transport = new GrpcTransport({ onUnexpectedError: console.error }, nodeEnv());
  const channels = new Map(
    nodes.ids.map((id) => [id, transport.connect(nodes.address(id), { maxMessageBytes: 1e6 })]),
  );
  const lookUp = () => client.admin().describeTopic(topic);
  let known = lookUp();
  return async <Request, Response>(
    key: string,
    method: Method<Request, Response>,
    request: Request,
    check?: (response: Response) => void,
  ): Promise<Response> => {
    for (let attempt = 1; ; attempt++) {
      const used = known;
      const { partitions } = await used;
      const { leaderId } = partitions[partitionOfKey(key, partitions.length)]!;
      try {
        const channel = channels.get(leaderId)!;
        const response = await call(channel, method, request, { timeoutMs: 30_000 });
        check?.(response);
        return response;
      } catch (error) {
        if (isRefusal(error) || attempt === ATTEMPTS) throw error;
        await sleep(500);
        if (known === used) known = lookUp();
      }
    }
  };
}
