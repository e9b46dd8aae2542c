import { Errors } from '../../base/model/errors.ts';
import type { Refusal } from '../../base/model/refusal.ts';
import { outcomeOf } from './kafka-errors.ts';
import type { RequestContext } from './request-context.ts';

interface TopicChanges<Item, Result> {
  readonly items: readonly Item[];
  /** The first version of the API that knows THROTTLING_QUOTA_EXCEEDED. */
  readonly quotaErrorSince: number;
  run(items: readonly Item[]): Promise<readonly Result[]>;
  failed(item: Item, error: Refusal): Result;
}

/**
 * Creates, grows or deletes topics within `controller_mutation_rate` (KIP-599). For a client that
 * does not know the error of that quota, the broker waits and tries the refused items again.
 */
export async function changeTopics<Item, Result extends { readonly error?: Refusal | undefined }>(
  { items, quotaErrorSince, run, failed }: TopicChanges<Item, Result>,
  { version, charge, throttleEnded }: RequestContext,
): Promise<{ readonly results: readonly Result[]; readonly throttleTimeMs: number }> {
  const results: Result[] = [];
  let open = [...items.keys()];
  for (;;) {
    const tried = open.map((at) => items[at]!);
    const outcomes = await run(tried).catch((thrown: unknown) => {
      const error = outcomeOf(thrown);
      return tried.map((item) => failed(item, error));
    });
    for (const [i, at] of open.entries()) results[at] = outcomes[i]!;
    open = open.filter((at) => results[at]!.error?.error === Errors.THROTTLING_QUOTA_EXCEEDED);
    const throttleTimeMs = charge('controller_mutation_rate', 0);
    const isFinal = open.length === 0 || version >= quotaErrorSince;
    if (isFinal || !(await throttleEnded())) return { results, throttleTimeMs };
  }
}
