import type { DatabaseStore } from '../api/projection.ts';
import type { Checkpoint } from '../api/replay.ts';
import { argumentError, VarveError } from '../errors.ts';
import { isOutage, isTransientDatabaseError } from './transient-errors.ts';

/** Another instance, or a rewind, has changed the checkpoint. */
export class Fenced extends Error {
  /** @param cause what the transaction has failed with */
  constructor(cause?: unknown) {
    const why = cause instanceof Error ? ` (${cause.message})` : '';
    super(
      `the stored checkpoint is not the one that this instance has seen last, as after a takeover or a rewind${why}`,
    );
  }
}

/** The store has failed in its own work, or lost its connection. So the database counts as down. */
export class Unreachable extends Error {
  constructor(cause: unknown) {
    super(`${Object(cause).message ?? cause}`, { cause });
  }
}

/** A checkpoint, and the text as which the database has it. */
export interface Stored {
  readonly text: string;
  readonly checkpoint: Checkpoint | undefined;
}

const ROLLBACK = 'a test of the store rolls back';
/** Another text that means the same, in case that it stays. */
const probeOf = ({ text }: Stored): string => ` ${text}`;

/**
 * Runs the transactions of a named projection. Each begins with a compare-and-set of the checkpoint,
 * so only one of two instances that go on from the same checkpoint commits.
 */
export class FencedStore<Tx> {
  readonly #store: DatabaseStore<Tx>;
  readonly #name: string;
  readonly #idleTimeoutMs: number;
  #hasEverBegun = false;

  constructor(store: DatabaseStore<Tx>, name: string, idleTimeoutMs: number) {
    for (const method of ['load', 'transaction', 'compareAndSet'] as const) {
      if (typeof store?.[method] === 'function') continue;
      throw argumentError(
        'a database projection needs a `store` with `load`, `transaction` and `compareAndSet`, which fences other instances; give `postgresStore(pool)`, for example',
      );
    }
    for (const method of ['isTransient', 'lock'] as const) {
      if (store[method] !== undefined && typeof store[method] !== 'function')
        throw argumentError(`\`store.${method}\` must be a function`);
    }
    this.#store = store;
    this.#name = name;
    this.#idleTimeoutMs = idleTimeoutMs;
  }

  /** Until a transaction has begun, a failure of the store is more likely a mistake than an outage. */
  get hasEverBegun(): boolean {
    return this.#hasEverBegun;
  }

  /** Whether the error is known to pass by itself. */
  isTransient(error: unknown): boolean {
    const cause = error instanceof Unreachable ? error.cause : error;
    return (
      isTransientDatabaseError(cause) ||
      (this.#hasEverBegun && isOutage(cause)) ||
      this.#store.isTransient?.(cause) === true
    );
  }

  async load(): Promise<Stored> {
    return storedOf(await orUnreachable(() => this.#store.load(this.#name)), 'load');
  }

  /**
   * Commits from whatever checkpoint the database has. Without the store's `lock`, it throws
   * `Fenced` if an instance commits between the load and the compare-and-set.
   */
  async change(
    decide: (from: Stored) => Checkpoint,
    work: (tx: Tx) => Promise<void>,
  ): Promise<void> {
    const store = this.#store;
    let from = store.lock === undefined ? await this.load() : undefined;
    await this.#transaction(async (tx) => {
      if (store.lock !== undefined)
        from = storedOf(await orUnreachable(() => store.lock!(tx, this.#name)), 'lock');
      const next = JSON.stringify(decide(from!));
      if (!(await this.#compareAndSet(tx, from!.text, next))) throw new Fenced();
      await work(tx);
    });
  }

  /** Throws `Fenced`, and changes nothing, if the database no longer has `from`. */
  async commit(from: Stored, to: Checkpoint, work: (tx: Tx) => Promise<void>): Promise<Stored> {
    const text = JSON.stringify(to);
    await this.#transaction(async (tx) => {
      if (!(await this.#compareAndSet(tx, from.text, text))) throw new Fenced();
      await work(tx);
    }).catch(async (error: unknown) => {
      if (error instanceof Fenced) return await this.#explain(error, from);
      // At stricter isolation levels a conflict is an error. Or only the commit's response was
      // lost.
      const now = await this.load();
      throw now.text === from.text ? error : new Fenced(error);
    });
    return { text, checkpoint: to };
  }

  /** Refuses a store that fails or does not compare. It changes no row, so a standby may call it. */
  async checkComparison(from: Stored): Promise<void> {
    const rollback = new Error(ROLLBACK);
    await this.#transaction(async (tx) => {
      if (!(await this.#compareAndSet(tx, 'not the stored text', probeOf(from)))) throw rollback;
      throw argumentError(
        '`store.compareAndSet` has returned true for another text than the stored one; it must update the row only WHERE it has the expected text',
      );
    }).catch((error: unknown) => {
      if (error !== rollback) throw error;
    });
  }

  /**
   * Refuses a store that does not compare, or does not roll back. It would work until the day on
   * which an instance freezes.
   */
  async check(from: Stored): Promise<void> {
    await this.checkComparison(from);
    const probe = probeOf(from);
    const rollback = new Error(ROLLBACK);
    await this.#transaction(async (tx) => {
      throw (await this.#compareAndSet(tx, from.text, probe)) ? rollback : new Fenced();
    }).catch((error: unknown) => error === rollback || this.#explain(error, from));
    if ((await this.load()).text !== probe) return;
    throw argumentError(
      'the checkpoint has changed although its transaction has failed; `store.transaction` must roll back if its function throws, and `store.compareAndSet` must use that transaction',
    );
  }

  /** A refusal is not a fence if the database still has the expected text. */
  async #explain(error: unknown, from: Stored): Promise<never> {
    const { text } = await this.load();
    if (!(error instanceof Fenced) || text !== from.text) throw error;
    throw argumentError(
      '`store.compareAndSet` has returned false for the stored text; `store.load` must insert the row if it is missing',
    );
  }

  async #compareAndSet(tx: Tx, expected: string, next: string): Promise<boolean> {
    const change = { name: this.#name, expected, next };
    const isSet = await orUnreachable(() => this.#store.compareAndSet(tx, change));
    if (typeof isSet === 'boolean') return isSet;
    throw argumentError(
      '`store.compareAndSet` must return true if it has changed the row, and false if not',
    );
  }

  /** Throws what `work` throws, also if the store wraps or swallows that. */
  async #transaction(work: (tx: Tx) => Promise<void>): Promise<void> {
    let hasBegun = false;
    let outcome: 'done' | { readonly error: unknown } | undefined;
    const watched = async (tx: Tx): Promise<void> => {
      // A store may repeat a transaction.
      outcome = undefined;
      hasBegun = true;
      this.#hasEverBegun = true;
      try {
        await work(tx);
        outcome = 'done';
      } catch (error) {
        outcome = { error };
        throw error;
      }
    };
    const run = (tx: Tx): Promise<void> => {
      const running = watched(tx);
      // A store that does not await it gets the error below.
      running.catch(() => {});
      return running;
    };
    try {
      await this.#store.transaction(run, { idleTimeoutMs: this.#idleTimeoutMs });
    } catch (error) {
      if (!hasBegun && !(error instanceof Unreachable)) throw new Unreachable(error);
      if (typeof outcome !== 'object' || error instanceof Unreachable) throw error;
    }
    if (typeof outcome === 'object') throw outcome.error;
    if (outcome === undefined)
      throw argumentError('`store.transaction` must await its function before it commits');
  }
}

/** The program uses the store or `tx` wrongly, which no retry changes. */
export const isMistake = (error: unknown): boolean =>
  VarveError.is(error) && error.code === 'INVALID_ARGUMENT';

async function orUnreachable<T>(call: () => T | Promise<T>): Promise<T> {
  try {
    return await call();
  } catch (cause) {
    throw isMistake(cause) ? cause : new Unreachable(cause);
  }
}

function storedOf(text: string, method: 'load' | 'lock'): Stored {
  const checkpoint = typeof text === 'string' ? parsed(text) : null;
  if (checkpoint !== null) return { text, checkpoint };
  throw argumentError(
    `\`store.${method}\` must return the text that \`compareAndSet\` has stored; without a row it must insert one with '', and return that`,
  );
}

/** Undefined for no checkpoint, and null for another text. */
function parsed(text: string): Checkpoint | undefined | null {
  if (text.trim() === '') return undefined;
  try {
    const checkpoint = JSON.parse(text) as Checkpoint;
    return Array.isArray(checkpoint.offsets) ? checkpoint : null;
  } catch {
    return null;
  }
}
