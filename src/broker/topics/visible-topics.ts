import type { UseCases } from '../broker-api.ts';

/** Tells which topics the caller may describe. */
export function visibleTopics(broker: UseCases): (topic: string) => boolean {
  if (broker.describeCaller().mode !== 'enforce') return () => true;
  return (topic) => broker.may('Describe', 'topic', topic);
}
