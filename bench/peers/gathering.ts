/** Lets sender and readers work side by side. */
export const MAX_GATHERED = 5_000;
/** Keeps a batch below Kafka's limit of 1 MiB. */
const MAX_PER_PARTITION = 2_500;

/**
 * Batching for a client that has none: what comes while a call is unanswered shares the next call.
 * One call at a time also keeps the order.
 */
export function gathering<T>(
  send: (items: readonly T[]) => Promise<unknown>,
  kafkaPartitions: number = Number.POSITIVE_INFINITY,
): (items: readonly T[]) => Promise<unknown> {
  const limit = Math.min(MAX_GATHERED, kafkaPartitions * MAX_PER_PARTITION);
  let open: T[] | undefined;
  let last: Promise<unknown> = Promise.resolve();
  return (items) => {
    if (open === undefined || open.length + items.length > limit) {
      const batch: T[] = [];
      open = batch;
      last = last.then(() => {
        if (open === batch) open = undefined;
        return send(batch);
      });
    }
    open.push(...items);
    return last;
  };
}
