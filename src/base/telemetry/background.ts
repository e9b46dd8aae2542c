import { AssertionError } from '../model/assert.ts';
import type { Logger } from './logger.ts';
import type { Metrics } from './metrics.ts';

/** Tracks work that is not awaited. A failure is logged and counted under `name`, a constant. */
export type Background = (name: string, work: Promise<unknown>) => void;

/**
 * A `Background` that reports to `logger` and `metrics`. A broken invariant is reported too, and
 * then ends the process as an unhandled rejection.
 */
export function makeBackground(logger: Logger, metrics: Metrics): Background {
  const failures = metrics.counter(
    'varve_background_failures_total',
    'Failures of work that nothing waited for, by what it was.',
    ['work'],
  );
  return (name, work) => {
    void work.catch((err: unknown) => {
      failures.labels(name).add(1);
      logger.error({ err, work: name }, 'background work failed');
      if (err instanceof AssertionError) throw err;
    });
  };
}
