import type { QueueDescription } from '../../../client/api/admin-queues.ts';

export const isHeldUp = ({ obstacles }: QueueDescription): boolean => obstacles.length > 0;

/** Null if the visitor may not see the dead letters. */
export const deadOf = ({ dead, deadLetters, deniedTopics }: QueueDescription): number | null =>
  deniedTopics.some(({ topic }) => topic === deadLetters) ? null : dead;
