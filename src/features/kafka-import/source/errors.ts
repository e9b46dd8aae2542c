import { Errors, errorByCode } from '../../../base/model/errors.ts';
import { StaleError } from '../../backup/cluster.ts';
import { BackupError } from '../../backup/errors.ts';

interface Outcome {
  readonly errorCode: number;
  readonly errorMessage?: string | null | undefined;
}

/** After these the import looks at the partition anew, which tells what has happened. */
const MOVED = [Errors.OFFSET_OUT_OF_RANGE, Errors.INCONSISTENT_TOPIC_ID];

/**
 * Throws the error in a response of Kafka, as a `StaleError` if it may pass.
 *
 * @param what such as `read orders-0`
 */
export function check({ errorCode, errorMessage }: Outcome, what: string): void {
  if (errorCode === Errors.NONE.code) return;
  const error = errorByCode(errorCode);
  const name = error.code === errorCode ? error.name : `error ${errorCode}`;
  const advice =
    error.grpc === 'PERMISSION_DENIED'
      ? '; the import needs Read and DescribeConfigs on the topics, and Describe on the groups'
      : errorMessage
        ? ` (${errorMessage.slice(0, 300)})`
        : '';
  const text = `Kafka refuses to ${what}: ${name}${advice}`;
  throw error.retriable || MOVED.includes(error) ? new StaleError(text) : new BackupError(text);
}

/** Kafka has no code of its own for a remote store that fails or is too busy, and its clients try again. */
export function checkRead(outcome: Outcome, partition: string): void {
  if (outcome.errorCode === Errors.UNKNOWN_SERVER_ERROR.code)
    throw new StaleError(
      `Kafka fails to read ${partition}, perhaps from its remote store; the log of the leader says why`,
    );
  check(outcome, `read ${partition}`);
}
