import type { UseCases } from './broker-api.ts';

/** Tells which topics the caller may describe. It asks once for each, so it holds for one answer. */
export function visibleTopics(broker: UseCases): (topic: string) => boolean {
  if (broker.describeCaller().mode !== 'enforce') return () => true;
  const known = new Map<string, boolean>();
  return (topic) => {
    if (!known.has(topic))
      known.set(topic, broker.allowedOperations('topic', topic).includes('Describe'));
    return known.get(topic)!;
  };
}
