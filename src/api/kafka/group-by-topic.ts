/** Groups partitions by topic, as messages list them, in the order of first occurrence. */
export function groupByTopic<T extends { readonly topic: string }>(
  partitions: readonly T[],
): { readonly name: string; readonly partitions: readonly T[] }[] {
  const topics = new Map<string, T[]>();
  for (const partition of partitions) {
    const ofTopic = topics.get(partition.topic);
    if (ofTopic === undefined) topics.set(partition.topic, [partition]);
    else ofTopic.push(partition);
  }
  return [...topics].map(([name, ofTopic]) => ({ name, partitions: ofTopic }));
}
