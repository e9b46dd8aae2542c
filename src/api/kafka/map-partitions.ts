import { mapLimited } from '../../base/env/concurrency.ts';
import { PARTITIONS_AT_A_TIME } from '../../core/broker/offsets/offsets.ts';

/** Calls `work` for every partition, several at a time. Responses keep the request's order. */
export async function mapPartitions<In, Out>(
  topics: readonly { readonly name: string; readonly partitions: readonly In[] }[],
  work: (topic: string, partition: In) => Promise<Out>,
): Promise<{ readonly name: string; readonly partitions: readonly Out[] }[]> {
  const requests = topics.flatMap(({ name, partitions }) =>
    partitions.map((partition) => ({ name, partition })),
  );
  const responses = await mapLimited(requests, PARTITIONS_AT_A_TIME, ({ name, partition }) =>
    work(name, partition),
  );
  let next = 0;
  return topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(() => responses[next++]!),
  }));
}
