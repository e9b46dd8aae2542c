import type { ErrorName, Facts, ProtocolError } from './errors.ts';
import { ApiError, Errors } from './errors.ts';

/** More than any valid name has. */
const MAX_SHOWN_NAME = 300;

/** Why one item of a request is refused. Other items are not affected. */
export interface Refusal {
  readonly error: ProtocolError;
  /** Says what is wrong, with the given value, and what would be right. */
  readonly detail: string;
  readonly facts?: Facts | undefined;
  /** Of a batch: the indexes of the records that it is refused for. */
  readonly invalidRecords?: readonly number[] | undefined;
}

/** A refusal as the outcome of an append or a read. */
export interface Refused extends Refusal {
  readonly ok: false;
}

export const refuse = (name: ErrorName, detail: string): Refusal => ({
  error: Errors[name],
  detail,
});

/** The refusals that Kafka words differently, each with its values. */
export interface CommonRefusals {
  'topic-exists': [topic: string];
  'unknown-topic': [topic: string];
  'colliding-topic': [topic: string, other: string];
  'invalid-topic-name': [];
  'too-few-brokers': [replicas: string, brokers: string];
  'unknown-broker': [nodeId: string];
  'no-more-partitions': [topic: string, count: string, asked: string];
  'unknown-setting': [owner: string, key: string, hint: string];
  'invalid-setting': [key: string, value: string, remedy: string];
  'static-setting': [key: string, remedy: string];
}

export const withFacts = <Kind extends keyof CommonRefusals>(
  refusal: Refusal,
  kind: Kind,
  ...values: CommonRefusals[Kind]
): Refusal => ({ ...refusal, facts: { kind, values } });

export const unknownTopic = (name: string): Refusal => {
  const shown = name.slice(0, MAX_SHOWN_NAME);
  const refusal = refuse(
    'UNKNOWN_TOPIC_OR_PARTITION',
    `there is no topic ${JSON.stringify(shown)}`,
  );
  return withFacts(refusal, 'unknown-topic', shown);
};

export const errorOf = ({ error, detail, facts }: Refusal): ApiError =>
  new ApiError(error, detail, { facts });

export const refusalOf = ({ error, message, facts }: ApiError): Refusal => ({
  error,
  detail: message,
  ...(facts && { facts }),
});

export function orThrow(refusal: Refusal | null | undefined): void {
  if (refusal) throw errorOf(refusal);
}

/** The names that a request repeats. It is unclear which item was meant. */
export function repeatedNames(items: readonly { readonly name: string }[]): ReadonlySet<string> {
  const seen = new Set<string>();
  const repeated = new Set<string>();
  for (const { name } of items) {
    if (seen.has(name)) repeated.add(name);
    seen.add(name);
  }
  return repeated;
}
