/** Groups partitions by topic, as messages list them, in the order of first occurrence. */
export function groupByTopic<T extends { readonly topic: string }>(
  partitions: readonly T[],
): { readonly name: string; readonly partitions: readonly T[] }[] {
  const topics = Map.groupBy(partitions, ({ topic }) => topic);
  return [...topics].map(([name, ofTopic]) => ({ name, partitions: ofTopic }));
}
