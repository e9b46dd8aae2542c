import { expect, test } from 'vitest';
import { ClusterProcesses, within } from '../support/cluster-processes.ts';
import {
  batchOf,
  fetchRequest,
  KafkaCaller,
  produceRequest,
  recordsIn,
} from '../support/kafka-caller.ts';

const IDS = [1, 2, 3];

test('a leader sends readers to a replica in their rack that they can reach, which serves them', async () => {
  await using cluster = await ClusterProcesses.prepared(IDS);
  const selector = 'replica.selector.class=RackAwareReplicaSelector';
  for (const id of IDS) await cluster.add(id, '--rack', `${id}`, '--set', selector);
  // Kafka clients are told of no such node.
  cluster.node(3).kafkaAddress = '';
  await cluster.start(...IDS);
  await using client = await cluster.connect();
  const admin = client.admin();
  await admin.createTopic({ name: 't', partitionCount: 3 });
  const { partitions } = await admin.describeTopic('t');
  const { partition, leaderId } = partitions.find((each) => each.leaderId !== 3);
  const followerId = leaderId === 1 ? 2 : 1;

  const fetch = async (id, rackId, offset = 0) => {
    const caller = new KafkaCaller(cluster.node(id).kafkaAddress);
    const request = { ...fetchRequest('t', partition, offset), rackId };
    const fetched = await within(caller.ask('Fetch', 12, request), 'Fetch');
    caller.close();
    const { errorCode, preferredReadReplica } = fetched.responses[0].partitions[0];
    return { errorCode, preferredReadReplica, hasRecords: recordsIn(fetched).length > 0 };
  };
  const caller = new KafkaCaller(cluster.node(leaderId).kafkaAddress);
  const batch = batchOf('safe', 1_700_000_000_000);
  await caller.ask('Produce', 9, produceRequest('t', partition, batch));
  caller.close();

  // On a busy machine a follower may lose its leader for a moment.
  const respond = (...asked) => expect.poll(() => fetch(...asked), { timeout: 60_000 });
  const served = { errorCode: 0, preferredReadReplica: -1, hasRecords: true };
  const sent = { errorCode: 0, preferredReadReplica: followerId, hasRecords: false };
  await respond(leaderId, `${followerId}`).toEqual(sent);
  await respond(followerId, `${followerId}`).toEqual(served);
  await respond(leaderId, '3').toEqual(served);
  await respond(leaderId, '').toEqual(served);
  const NOT_LEADER = 6;
  const OUT_OF_RANGE = 1;
  await respond(followerId, '').toMatchObject({ errorCode: NOT_LEADER });
  await respond(followerId, `${followerId}`, 9).toMatchObject({ errorCode: OUT_OF_RANGE });
});
