const PREFIX = '__dlq.errors.';

/** The headers that say where a dead letter came from. Their values are texts. */
export const DeadLetterHeader: {
  readonly [name in
    | 'topic'
    | 'partition'
    | 'offset'
    | 'queue'
    | 'attempts'
    | 'error'
    | 'origin'
    | 'timestamp']: string;
} = {
  topic: `${PREFIX}topic`,
  partition: `${PREFIX}partition`,
  offset: `${PREFIX}offset`,
  queue: `${PREFIX}group`,
  attempts: `${PREFIX}delivery.count`,
  error: `${PREFIX}message`,
  // All others are Kafka's (KIP-1191).
  origin: `${PREFIX}origin`,
  // The timestamp of the job. The copies have their own, or retention would delete them early.
  timestamp: `${PREFIX}timestamp`,
};

/** The stack trace of a dead letter's error, if it is known. */
export const STACK_HEADER: string = `${PREFIX}stack`;

/**
 * On a redriven dead letter: the `redriveFence` of its queue from before the dead letter was read.
 */
export const FENCE_HEADER: string = `${PREFIX}fence`;

/** On a job that a broker has redriven: where its dead letter lies. No client may write it. */
export const DEAD_LETTER_HEADER: string = `${PREFIX}letter`;

export const isDeadLetterHeader = (name: string): boolean => name.startsWith(PREFIX);
