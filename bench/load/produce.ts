import { type Client, connect } from '../../src/client/main.ts';
import type { LoadJob } from './job.ts';
import { keysInTurn } from './keys.ts';
import { Saturation, type SteadyRun } from './saturation.ts';
import { ensureTopic, TOPIC } from './topic.ts';
import { ValuePool } from './value-pool.ts';

const RECORDS_PER_CALL = 512;

/** Produces with the client's own settings, with a result for each record, for a time. */
export async function produce(job: LoadJob): Promise<SteadyRun> {
  await touchPartitions(job);
  return await withLoads(job, (load) => load.runFor(job.warmupSeconds, job.seconds));
}

/**
 * The first record of a partition creates its files. For thousands that takes longer than the
 * warm-up.
 */
async function touchPartitions(job: LoadJob): Promise<void> {
  await using client = await connect({ brokers: [job.server] });
  await ensureTopic(client, job);
  const value = new Uint8Array(job.recordBytes);
  const records = Array.from({ length: job.partitions }, (_, partition) => ({
    topic: TOPIC,
    partition,
    // A topic with an index takes no record without a key.
    key: job.keyIndex === undefined ? null : value,
    value,
  }));
  await client.producer().sendBatch(records);
}

/** The same, until a number of records is stored: it prepares a measurement and is none itself. */
export async function fill(job: LoadJob): Promise<Omit<SteadyRun, 'fromUs'>> {
  const share = Math.ceil(job.records / job.clients);
  const { records, seconds } = await withLoads({ ...job, by: 'record' }, (load) =>
    load.runThrough(share),
  );
  return { records, seconds };
}

/** Runs a load a client, all at a time, and adds up what they did. */
async function withLoads(
  job: LoadJob,
  run: (load: Saturation) => Promise<SteadyRun>,
): Promise<SteadyRun> {
  const { server, recordBytes, partitions, outstandingRecords, clients: count } = job;
  const values = new ValuePool(recordBytes, 4 * outstandingRecords);
  const nextKey = job.keys === undefined ? undefined : keysInTurn(job.keys);
  const clients = await Promise.all(
    Array.from({ length: count }, () => connect({ brokers: [server] })),
  );
  await ensureTopic(clients[0]!, job);
  const perCall = job.by === 'batch' ? RECORDS_PER_CALL : 1;
  const loadOf = (client: Client) => {
    const { compression = 'none', batchBytes } = job;
    const producer = client.producer({ compression, ...(batchBytes && { batchBytes }) });
    const next = () => {
      const value = values.next();
      // Its number: every key is another, and all partitions get equally many.
      const key = nextKey?.() ?? (partitions > 1 ? value.subarray(0, 8) : null);
      return { topic: TOPIC, key, value };
    };
    const outstanding = Math.ceil(outstandingRecords / count / perCall);
    if (perCall === 1) return new Saturation(() => producer.send(next()), outstanding);
    const sendMany = () => {
      const records = [];
      while (records.length < perCall) records.push(next());
      return producer.sendBatch(records);
    };
    return new Saturation(sendMany, outstanding, 1);
  };
  const runs = await Promise.all(clients.map((client) => run(loadOf(client))));
  await Promise.all(clients.map((client) => client.close()));
  return {
    records: runs.reduce((sum, { records }) => sum + records * perCall, 0),
    fromUs: Math.min(...runs.map(({ fromUs }) => fromUs)),
    seconds: Math.max(...runs.map(({ seconds }) => seconds)),
  };
}
