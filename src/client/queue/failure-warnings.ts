import type { Clock } from '../../env/ports.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { Delivery } from './delivery.ts';

const BETWEEN_WARNINGS_MS = 10_000;

/** Warns of failed attempts. After a bad deploy all jobs fail, so most are only counted. */
export function failureWarnings(
  logger: Logger,
  clock: Clock,
): (message: string, error: unknown, delivery: Delivery) => void {
  let quietUntilMs = Number.NEGATIVE_INFINITY;
  let failures = 0;
  return (message, err, { job: { topic, partition, record, attempt } }) => {
    failures++;
    if (clock.monotonicMs() < quietUntilMs) return;
    quietUntilMs = clock.monotonicMs() + BETWEEN_WARNINGS_MS;
    logger.warn({ err, topic, partition, offset: record.offset, attempt, failures }, message);
    failures = 0;
  };
}
