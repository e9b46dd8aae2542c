import type { QueueDescription } from '../client/admin/queue-admin.ts';

const isMissingRight = (obstacle: string): boolean => obstacle.includes(' lacks the right ');

/** A right that the visitor lacks is told as an obstacle, but it holds up no job. */
export const isHeldUp = ({ obstacles }: QueueDescription): boolean =>
  !obstacles.every(isMissingRight);

/** Null if the visitor may not see the dead letters. */
export const deadOf = ({ dead, deadLetters, obstacles }: QueueDescription): number | null =>
  obstacles.some((each) => isMissingRight(each) && each.includes(`"${deadLetters}"`)) ? null : dead;
