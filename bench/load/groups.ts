import { connect } from '../../src/client/main.ts';
import type { GroupResult } from '../group-scenarios.ts';
import { sleep, timedPart } from './clock.ts';
import type { FetchResult } from './fetch.ts';
import type { LoadJob } from './job.ts';
import { TOPIC } from './topic.ts';

const STARTS = 6;

export async function member({
  server,
  clients,
  warmupSeconds,
  seconds,
}: LoadJob): Promise<GroupResult> {
  const firstRecordMs: number[] = [];
  for (let at = 0; at < STARTS; at++)
    firstRecordMs.push(await timeFirstRecord(server, `start-${at}`));
  let commits = 0;
  const commitEach = async (group: string): Promise<never> => {
    const client = await connect({ brokers: [server] });
    const consumer = client.consumer({ group, topics: [TOPIC], commit: 'manual' });
    for await (const record of consumer) {
      await consumer.commit(record);
      commits++;
    }
    throw new Error(`the member of ${group} has stopped`);
  };
  const count = async (): Promise<GroupResult> => {
    await sleep(warmupSeconds * 1_000);
    const [before, end] = [commits, timedPart()];
    await sleep(seconds * 1_000);
    return { firstRecordMs, records: commits - before, ...end() };
  };
  const members = Array.from({ length: clients }, (_, at) => commitEach(`commit-${at}`));
  return await Promise.race([count(), ...members]);
}

export async function assignment({ server, clients, partitions }: LoadJob): Promise<GroupResult> {
  // The first group creates the offsets topic.
  await timeFirstRecord(server, 'first');
  const end = timedPart();
  const members = await Promise.all(
    Array.from({ length: clients }, async () =>
      (await connect({ brokers: [server] })).consumer({ group: 'many', topics: [TOPIC] }),
    ),
  );
  while (members.some((each) => each.assignment.length !== partitions / clients)) await sleep(5);
  return { records: 0, ...end() };
}

export async function replay(job: LoadJob): Promise<FetchResult> {
  await using client = await connect({ brokers: [job.server] });
  const end = timedPart();
  let [records, touched] = [0, 0];
  for await (const { value } of client.replay(TOPIC)) {
    touched = (touched + (value?.[0] ?? 0)) | 0;
    if (++records === job.records) break;
  }
  return { records, touched, ...end() };
}

async function timeFirstRecord(server: string, group: string): Promise<number> {
  const end = timedPart();
  await using client = await connect({ brokers: [server] });
  for await (const _ of client.consumer({ group, topics: [TOPIC] })) break;
  return end().seconds * 1_000;
}
