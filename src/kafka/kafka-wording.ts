import type { ErrorName, ProtocolError } from '../model/errors.ts';

type Rewording = readonly [ours: RegExp, kafkas: string];

/** The first matching entry counts. The part of our text that says what would be right stays. */
const rewordings: { readonly [name in ErrorName]?: readonly Rewording[] } = {
  TOPIC_ALREADY_EXISTS: [[/^topic "(\S+)" exists$/, "Topic '$1' already exists."]],
  UNKNOWN_TOPIC_OR_PARTITION: [[/^there is no topic "(\S+)"$/, "The topic '$1' does not exist."]],
  INVALID_TOPIC_EXCEPTION: [
    [
      /^topic "(\S+)" collides with topic "(\S+)": "\." and .*/,
      "Topic '$1' collides with existing topic: $2",
    ],
    [/^(?:a topic name|topic name|a topic cannot be named) /, 'Topic name is invalid: $&'],
  ],
  INVALID_REPLICATION_FACTOR: [
    [
      /^topic "\S+" needs (\d+) replicas .* has (\d+) nodes?$/,
      'Unable to replicate the partition $1 time(s): The target replication factor of $1 cannot be reached because only $2 broker(s) are registered.',
    ],
  ],
  INVALID_REPLICA_ASSIGNMENT: [
    [
      /^replicas \S+: there is no broker (\S+)$/,
      'The manual partition assignment includes broker $1, but no such broker is registered.',
    ],
  ],
  INVALID_PARTITIONS: [
    [/^topic "\S+" has (\d+) partitions, .*\(\1 were .*/, 'Topic already has $1 partition(s).'],
    [
      /^topic "(\S+)" has (\d+) partitions, .*\((\d+) were .*/,
      'The topic $1 currently has $2 partition(s); $3 would not be an increase.',
    ],
  ],
  INVALID_CONFIG: [
    [/^"(\S+)": a (topic|group) has no such setting/, 'Unknown $2 config name: $1'],
    [/^(\S+): "(.*)" is not valid, /, 'Invalid value $2 for configuration $1: '],
  ],
  INVALID_REQUEST: [
    [
      /^"(\S+)" cannot change while a broker runs:/,
      'Cannot update these configs dynamically: [$1];',
    ],
  ],
};

/** A common refusal in the words of Kafka, which scripts look for in the output of its tools. */
export function inKafkaWords({ name }: ProtocolError, detail: string): string {
  const found = rewordings[name as ErrorName]?.find(([ours]) => ours.test(detail));
  return found === undefined ? detail : detail.replace(...found);
}
