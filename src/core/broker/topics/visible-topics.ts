import type { AccessUseCases } from '../use-cases/access.ts';

/** Tells which topics the caller may describe. */
export function visibleTopics(broker: AccessUseCases): (topic: string) => boolean {
  if (broker.describeCaller().mode !== 'enforce') return () => true;
  return (topic) => broker.may('Describe', 'topic', topic);
}
