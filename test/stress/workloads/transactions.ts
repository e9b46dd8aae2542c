import { type Client, VarveError } from '../../../src/client/main.ts';
import { until } from '../../support/cluster-processes.ts';
import { DRAIN_MS, type Run, repeat, valuesOf, type Workload } from './workload.ts';

const [WRITTEN, COPIED] = ['transactions', 'copies'];
const PARTITIONS = 3;
const PRODUCERS = 2;

type Told = 'committed' | 'aborted' | 'unknown';

/**
 * Producers write numbered transactions with one record in each partition, and abort every fifth. A
 * pipeline copies the records.
 */
export const transactions: Workload = {
  async prepare(client) {
    for (const name of [WRITTEN, COPIED])
      await client.admin().createTopic({ name, partitionCount: PARTITIONS });
  },

  async run(run) {
    const { client } = run;
    const pipeline = client.pipeline(
      { group: COPIED, topics: [WRITTEN] },
      ({ partition, value }, out) => out.send({ topic: COPIED, partition, value }),
    );
    const told: Told[] = [];
    const writers = Array.from({ length: PRODUCERS }, (_, index) => write(run, index, told));
    // A pipeline that fails ends the run.
    await Promise.race([Promise.all(writers), pipeline]);
    await until('the pipeline has copied all transactions', () => isCopied(client), DRAIN_MS);
    await pipeline.close();

    const [written, copied] = [await countsOf(client, WRITTEN), await countsOf(client, COPIED)];
    const wrong = told.filter((outcome, number) => {
      const count = written.get(number) ?? 0;
      return count === 0 ? outcome === 'committed' : count !== PARTITIONS || outcome === 'aborted';
    }).length;
    const miscopied = told.filter((_, number) => written.get(number) !== copied.get(number)).length;
    const count = (outcome: Told): number => told.filter((each) => each === outcome).length;
    return {
      text: `${count('committed')} committed, ${count('aborted')} aborted, ${count('unknown')} unknown; ${wrong} torn or not as told, ${miscopied} not copied exactly once`,
      isRight: wrong === 0 && miscopied === 0 && count('committed') > 0,
    };
  },
};

async function write({ client, signal }: Run, index: number, told: Told[]): Promise<void> {
  await using producer = client.producer({ transactionalId: `stress-${index}`, value: 'json' });
  await repeat(signal, 50, async () => {
    const value = told.push('unknown') - 1;
    const records = Array.from({ length: PARTITIONS }, (_, partition) => ({
      topic: WRITTEN,
      partition,
      value,
    }));
    told[value] = await producer
      .transaction(async (tx): Promise<Told> => {
        await tx.sendBatch(records);
        if (value % 5 === 0)
          throw new VarveError('TRANSACTION_ABORTED', 'on purpose', { retriable: true });
        return 'committed';
      })
      .catch(toldBy);
  });
}

function toldBy(error: unknown): Told {
  if (VarveError.is(error) && error.code === 'OUTCOME_UNKNOWN') return 'unknown';
  if (VarveError.is(error) && error.retriable) return 'aborted';
  throw error;
}

async function isCopied(client: Client): Promise<boolean> {
  const { partitions } = await client.admin().describeGroup(COPIED);
  const done = partitions.filter(({ offset, endOffset }) => offset > 0 && offset === endOffset);
  return done.length === PARTITIONS;
}

/** By transaction, how many committed records the topic has. */
async function countsOf(client: Client, topic: string): Promise<Map<number, number>> {
  const counts = new Map<number, number>();
  for await (const value of valuesOf<number>(client, topic))
    counts.set(value, (counts.get(value) ?? 0) + 1);
  return counts;
}
