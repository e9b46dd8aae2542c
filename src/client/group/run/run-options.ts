import type { RunOptions } from '../../api/group.ts';
import type { AnyRecord } from '../../client-env.ts';
import { argumentError } from '../../errors.ts';
import { milliseconds, oneOf, onlyKnown, wholeNumber } from '../../options.ts';

export interface RunSettings {
  readonly concurrency: number;
  readonly order: 'key' | 'partition' | 'none';
  readonly timeoutMs: number | undefined;
  readonly onError: RunOptions<AnyRecord>['onError'];
}

export const runOptionNames: { readonly [name in keyof Required<RunOptions>]: true } = {
  concurrency: true,
  order: true,
  timeoutMs: true,
  onError: true,
};

/** Checks the options and fills in what is not given. */
export function runSettings(options: RunOptions<AnyRecord>): RunSettings {
  onlyKnown('`run`', options, runOptionNames);
  const { concurrency = 16, order = 'key', timeoutMs, onError } = options;
  if (onError !== undefined && typeof onError !== 'function')
    throw argumentError("option `onError` must be a function that returns 'retry' or 'skip'");
  return {
    concurrency: wholeNumber('concurrency', concurrency, { min: 1 }),
    order: oneOf('order', order, ['key', 'partition', 'none']),
    timeoutMs: timeoutMs === undefined ? undefined : milliseconds('timeoutMs', timeoutMs, 1),
    onError,
  };
}
