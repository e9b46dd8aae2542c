import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../base/env/ports.ts';
import { argumentError } from '../errors.ts';
import { cloneState } from '../keys/clone-state.ts';
import type { ClientLogger } from '../warnings.ts';
import { firstTimes } from '../warnings.ts';

/** A copy serves further appends for this many times as long as it took to make. */
const REUSE = 10;
const SLOW_COPY_MS = 50;
const REMEDY = 'make `apply` synchronous, or let it always return a new state';
const SLOW = `the projection is slow, as it copies its state before appends; ${REMEDY}`;

/**
 * Hides the part of an append that an asynchronous `apply` has applied so far. The application sees
 * the state from before the append, which takes a copy if `apply` changes the state in place.
 */
export class WholeState<State> {
  readonly #clock: Clock;
  readonly #logger: ClientLogger;
  /** Undefined until the first record has shown how `apply` works. */
  #needsCopy: boolean | undefined;
  #canCopy = true;
  /** Undefined until `apply` has finished a record. */
  #wasInPlace: boolean | undefined;
  #copy: { readonly state: State; readonly untilMs: number } | undefined;
  /** The append that is being applied. */
  #append:
    | { readonly before: State; readonly isCopy: boolean; isAsync: boolean; isInPlace: boolean }
    | undefined;
  readonly #isNew = firstTimes();

  constructor(clock: Clock, logger: ClientLogger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** What the application gets in place of `state`. */
  shown(state: State): State {
    const append = this.#append;
    if (append === undefined || !append.isAsync) {
      this.dropCopy();
      return state;
    }
    if (this.#wasInPlace !== false && !append.isCopy)
      throw argumentError(`\`state\` has only a part of an append just now; ${REMEDY}`);
    return append.before;
  }

  /** The application knows of a newer state, and must not get the older one again. */
  dropCopy(): void {
    this.#copy = undefined;
  }

  begin(state: State): void {
    const copy = this.#needsCopy !== false && this.#canCopy ? this.#copyOf(state) : undefined;
    const before = copy === undefined ? state : copy.state;
    this.#append = { before, isCopy: copy !== undefined, isAsync: false, isInPlace: false };
  }

  /** `apply` has returned a promise, so other code runs before the append is complete. */
  pause(): void {
    this.#append!.isAsync = true;
  }

  /** `apply` has finished a record, of an append or on its own. */
  applied(wasAsync: boolean, before: State, after: State): void {
    const isInPlace = before === after && typeof after === 'object';
    this.#wasInPlace ||= isInPlace;
    if (this.#append === undefined) this.#needsCopy ||= wasAsync && isInPlace;
    else this.#append.isInPlace ||= isInPlace;
  }

  end(): void {
    const { isAsync, isInPlace } = this.#append!;
    this.#append = undefined;
    this.#needsCopy ||= isAsync && isInPlace;
    if (!this.#needsCopy) this.dropCopy();
  }

  #copyOf(state: State): { readonly state: State } | undefined {
    const startMs = this.#clock.monotonicMs();
    if (this.#copy !== undefined && startMs < this.#copy.untilMs) return this.#copy;
    const copy = faithfulCopy(state);
    const tookMs = this.#clock.monotonicMs() - startMs;
    this.#canCopy = copy !== undefined;
    this.#copy = copy && { ...copy, untilMs: startMs + REUSE * tookMs };
    if (this.#needsCopy && tookMs > SLOW_COPY_MS && this.#isNew(SLOW)) this.#logger.warn({}, SLOW);
    return this.#copy;
  }
}

/** Undefined if the state has an instance of a class, also of one that extends `Map`. */
export function faithfulCopy<State>(state: State): { readonly state: State } | undefined {
  try {
    const copy = cloneState(state);
    return isDeepStrictEqual(copy, state) ? { state: copy } : undefined;
  } catch {
    return undefined;
  }
}
