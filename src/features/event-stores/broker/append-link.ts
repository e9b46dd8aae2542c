import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { KeyAppend } from '../../../base/rpc/generated/varve/v1/key.ts';

/**
 * The place of an append among those that `after` links. An append begins once the one before it is
 * in the log, without waiting for its commit. So they share one.
 */
export class AppendLink {
  readonly #previous: AppendLink | ApiError | undefined;
  /** Whether the append is in the log. Only the first result counts. */
  readonly #isStored = Promise.withResolvers<boolean>();
  /** The leadership under which this or an earlier append was written. */
  #leader: object | null = null;

  /** @param previous an error if the append's `after` is invalid */
  constructor(previous?: AppendLink | ApiError) {
    this.#previous = previous;
  }

  /** @throws ApiError if the append must not be tried */
  async begin(): Promise<void> {
    const previous = this.#previous;
    if (previous === undefined) return;
    if (previous instanceof ApiError) throw previous;
    if (!(await previous.#isStored.promise)) throw notAttempted();
    this.#leader = previous.#leader;
  }

  /**
   * Call this right before the write. Between two leaderships the log may have lost earlier appends.
   *
   * @throws ApiError
   */
  check(leader: object | null): void {
    if (this.#leader !== null && this.#leader !== leader) throw notAttempted();
    this.#leader = leader;
  }

  end(isStored: boolean): void {
    this.#isStored.resolve(isStored);
  }
}

const notAttempted = (): ApiError =>
  new ApiError(Errors.OPERATION_NOT_ATTEMPTED, 'not tried, as the append before it has failed');

/** The links of those appends of a request that have `after`, or that another one names. */
export function linksOf(appends: readonly KeyAppend[]): Map<KeyAppend, AppendLink> {
  const links = new Map<KeyAppend, AppendLink>();
  if (appends.every(({ after }) => after === undefined)) return links;
  const earlier = new Map<number | undefined, KeyAppend>();
  for (const append of appends) {
    const { after, topic, partition } = append;
    const previous = earlier.get(after);
    earlier.set(append.correlationId, append);
    if (after === undefined) continue;
    if (previous?.topic === topic && previous.partition === partition) {
      if (!links.has(previous)) links.set(previous, new AppendLink());
      links.set(append, new AppendLink(links.get(previous)));
    } else {
      const detail = `\`after\` is ${after}; give the correlation_id of an earlier append in this request, for the same partition`;
      links.set(append, new AppendLink(new ApiError(Errors.INVALID_REQUEST, detail)));
    }
  }
  return links;
}
