const PREFIX = '__dlq.errors.';

/** The headers that say where a dead letter came from. They are Kafka's (KIP-1191), and their values are texts. */
export const DeadLetterHeader: {
  readonly [name in 'topic' | 'partition' | 'offset' | 'queue' | 'attempts' | 'error']: string;
} = {
  topic: `${PREFIX}topic`,
  partition: `${PREFIX}partition`,
  offset: `${PREFIX}offset`,
  queue: `${PREFIX}group`,
  attempts: `${PREFIX}delivery.count`,
  error: `${PREFIX}message`,
};

export const isDeadLetterHeader = (name: string): boolean => name.startsWith(PREFIX);
