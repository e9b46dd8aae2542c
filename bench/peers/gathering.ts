/**
 * Keeps the batch of a partition well below Kafka's limit of 1 MiB, and lets sender and readers
 * work side by side.
 */
export const MAX_GATHERED = 5_000;

/**
 * Batching for a client that has none: what comes while a call is unanswered shares the next call.
 * One call at a time also keeps the order.
 */
export function gathering<T>(
  send: (items: readonly T[]) => Promise<unknown>,
): (items: readonly T[]) => Promise<unknown> {
  let open: T[] | undefined;
  let last: Promise<unknown> = Promise.resolve();
  return (items) => {
    if (open === undefined || open.length + items.length > MAX_GATHERED) {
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
