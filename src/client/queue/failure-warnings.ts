import type { Clock } from '../../base/env/ports.ts';
import type { Warning } from '../../base/model/client-warnings.ts';
import { onceEvery } from '../../base/telemetry/once-every.ts';
import type { ClientLogger } from '../warnings.ts';
import type { Delivery } from './delivery.ts';

const BETWEEN_WARNINGS_MS = 10_000;

/** Warns of failed attempts. After a bad deploy all jobs fail, so most are only counted. */
export function failureWarnings(
  logger: ClientLogger,
  clock: Clock,
): (message: Warning, error: unknown, delivery: Delivery) => void {
  const mayWarn = onceEvery(BETWEEN_WARNINGS_MS, clock);
  let failures = 0;
  return (message, err, { job: { topic, partition, record, attempt } }) => {
    failures++;
    if (!mayWarn()) return;
    logger.warn({ err, topic, partition, offset: record.offset, attempt, failures }, message);
    failures = 0;
  };
}
