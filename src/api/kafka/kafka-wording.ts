import type { Facts } from '../../base/model/errors.ts';
import type { CommonRefusals } from '../../base/model/refusal.ts';

/** The part of our text that says what would be right stays. */
const wordings: {
  readonly [kind in keyof CommonRefusals]: (values: CommonRefusals[kind], detail: string) => string;
} = {
  'topic-exists': ([topic]) => `Topic '${topic}' already exists.`,
  'unknown-topic': ([topic]) => `The topic '${topic}' does not exist.`,
  'colliding-topic': ([topic, other]) => `Topic '${topic}' collides with existing topic: ${other}`,
  'invalid-topic-name': (_, detail) => `Topic name is invalid: ${detail}`,
  'too-few-brokers': ([replicas, brokers]) =>
    `Unable to replicate the partition ${replicas} time(s): The target replication factor of ${replicas} cannot be reached because only ${brokers} broker(s) are registered.`,
  'unknown-broker': ([nodeId]) =>
    `The manual partition assignment includes broker ${nodeId}, but no such broker is registered.`,
  'no-more-partitions': ([topic, count, asked]) =>
    count === asked
      ? `Topic already has ${count} partition(s).`
      : `The topic ${topic} currently has ${count} partition(s); ${asked} would not be an increase.`,
  'unknown-setting': ([owner, key, hint]) => `Unknown ${owner} config name: ${key}${hint}`,
  'invalid-setting': ([key, value, remedy]) =>
    `Invalid value ${value} for configuration ${key}: ${remedy}`,
  'static-setting': ([key, remedy]) =>
    `Cannot update these configs dynamically: [${key}]; ${remedy}`,
};

/** A common refusal in the words of Kafka, which scripts look for in the output of its tools. */
export const inKafkaWords = (detail: string, facts: Facts | undefined): string =>
  facts !== undefined && Object.hasOwn(wordings, facts.kind)
    ? wordings[facts.kind as keyof CommonRefusals](facts.values as never, detail)
    : detail;
