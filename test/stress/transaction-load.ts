import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, VarveError } from '../../src/client/main.ts';
import { until } from '../support/cluster-processes.ts';

const [WRITTEN, COPIED] = ['stress-transactions', 'stress-copies'];
const PARTITIONS = 3;
const PRODUCERS = 2;
/** Leaves the machine to the plain load, and to followers that catch up. */
const PAUSE_MS = 10;

type Told = 'committed' | 'aborted' | 'unknown';

/**
 * Until `end`, producers write numbered transactions with one record in each partition, and abort every fifth. A pipeline
 * copies the records. The result checks both topics against what the producers were told, and prints its verdict.
 */
export async function transactUntil(
  client: Client,
  end: Promise<unknown>,
): Promise<() => Promise<boolean>> {
  let isOver = false;
  const stop = (): void => {
    isOver = true;
  };
  end.then(stop, stop);
  const pipeline = client.pipeline(
    { group: COPIED, topics: [WRITTEN] },
    ({ partition, value }, out) => out.send({ topic: COPIED, partition, value }),
  );
  const told: Told[] = [];
  const write = async (index: number): Promise<void> => {
    await using producer = client.producer({ transactionalId: `stress-${index}`, value: 'json' });
    while (!isOver) {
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
      await sleep(PAUSE_MS);
    }
  };
  // A pipeline that fails ends the run.
  await Promise.race([
    Promise.all(Array.from({ length: PRODUCERS }, (_, index) => write(index))),
    pipeline,
  ]);
  return async () => {
    await until(
      'the pipeline has copied all transactions',
      async () => {
        const { partitions } = await client.admin().describeGroup(COPIED);
        return (
          partitions.filter(({ offset, endOffset }) => offset > 0 && offset === endOffset)
            .length === PARTITIONS
        );
      },
      120_000,
    );
    await pipeline.close();
    const [written, copied] = [await countsOf(client, WRITTEN), await countsOf(client, COPIED)];
    const wrong = told.filter((outcome, number) => {
      const count = written.get(number) ?? 0;
      return (
        !(count === PARTITIONS && outcome !== 'aborted') &&
        !(count === 0 && outcome !== 'committed')
      );
    }).length;
    const miscopied = told.filter((_, number) => written.get(number) !== copied.get(number)).length;
    const count = (outcome: Told): number => told.filter((each) => each === outcome).length;
    console.log(
      `transactions: ${count('committed')} committed, ${count('aborted')} aborted, ${count('unknown')} unknown; ${wrong} torn or not as told, ${miscopied} not copied exactly once`,
    );
    return wrong === 0 && miscopied === 0 && count('committed') > 0;
  };
}

export async function createTransactionTopics(client: Client): Promise<void> {
  for (const name of [WRITTEN, COPIED])
    await client.admin().createTopic({ name, partitionCount: PARTITIONS });
}

function toldBy(error: unknown): Told {
  if (VarveError.is(error) && error.code === 'OUTCOME_UNKNOWN') return 'unknown';
  if (VarveError.is(error) && error.retriable) return 'aborted';
  throw error;
}

/** By transaction, how many committed records the topic has. */
async function countsOf(client: Client, topic: string): Promise<Map<unknown, number>> {
  const counts = new Map<unknown, number>();
  await using consumer = client.consumer({
    topics: [topic],
    from: 'earliest',
    until: 'end',
    value: 'json',
  });
  for await (const { value } of consumer) counts.set(value, (counts.get(value) ?? 0) + 1);
  return counts;
}
