import { delay } from '../../base/env/abortable.ts';
import type { Warning } from '../../base/model/client-warnings.ts';
import type { Checkpoint } from '../api/replay.ts';
import { checkpointsOf, offsetIn } from './checkpoints.ts';
import type { WriterDeps } from './database-feed.ts';
import type { Stored } from './fenced-store.ts';
import type { ProjectionDeps } from './projection.ts';
import type { LastPlace } from './replay.ts';

const FIRST_POLL_MS = 5;
const MAX_POLL_MS = 100;
/** After this many session timeouts, the active instance should have stored a checkpoint. */
const WARN_AFTER_TIMEOUTS = 3;
/**
 * Needs no check for missed tombstones: the active instance checks before it stores a checkpoint.
 */
const CONFIRMED = { confirmTombstones: async () => true };

type Deps = Pick<WriterDeps, 'waits' | 'onCaughtUp'> &
  Pick<ProjectionDeps, 'topics' | 'clock' | 'timers' | 'logger'>;

interface Loads {
  load(): Promise<Stored>;
  /** Has no checkpoint while the projection is retired. */
  loadInUse(): Promise<Stored>;
}

interface Settings {
  readonly version: Checkpoint['version'];
  readonly sessionTimeoutMs: number;
}

/**
 * Settles `caughtUp` and `reached` of a named projection by the stored checkpoint. The active
 * instance knows that from its commits. A standby polls the database while somebody waits. So does
 * the active one for a record that it has committed before, as a rewind may have undone that.
 */
export class StoredProgress {
  readonly #store: Loads;
  readonly #settings: Settings;
  readonly #ended: AbortSignal;
  readonly #deps: Deps;
  /** What `caughtUp` still waits for; undefined before the start. */
  #places: readonly LastPlace[] | undefined;
  /** Set while this instance writes. */
  #own: { readonly checkpoint: Checkpoint | undefined } | undefined;
  #isPolling = false;
  #pollMs = FIRST_POLL_MS;
  #lastWarning: string | undefined;
  /** Since when each poll has found an obstacle. */
  #hinderedSinceMs: number | undefined;

  constructor(store: Loads, settings: Settings, ended: AbortSignal, deps: Deps) {
    this.#store = store;
    this.#settings = settings;
    this.#ended = ended;
    this.#deps = deps;
  }

  /** Another instance writes, and `caughtUp` has resolved. */
  get isTrustedStandby(): boolean {
    return this.#own === undefined && this.#places?.length === 0;
  }

  /** @param places where the partitions end at the start */
  begin(places: readonly LastPlace[]): void {
    this.#places = places;
    this.poll();
  }

  /** This instance is the active one, and the database has reached `checkpoint`. */
  committed(checkpoint: Checkpoint | undefined): void {
    this.#own = { checkpoint };
    this.#settleBy(checkpoint);
  }

  /** Another instance writes. */
  poll(): void {
    this.#own = undefined;
    this.settle();
  }

  settle(): void {
    this.#pollMs = FIRST_POLL_MS;
    if (!this.#isPolling) void this.#keepPolling();
  }

  get #mustPoll(): boolean {
    if (this.#places === undefined || this.#ended.aborted) return false;
    const own = this.#own;
    if (own !== undefined) return this.#deps.waits.hasDue((at) => offsetIn(own.checkpoint, at));
    return this.#places.length > 0 || !this.#deps.waits.isEmpty;
  }

  async #keepPolling(): Promise<void> {
    this.#isPolling = true;
    while (this.#mustPoll) {
      try {
        if (this.#own !== undefined) this.#confirmed((await this.#store.load()).checkpoint);
        else {
          const { checkpoint } = await this.#store.loadInUse();
          if (this.#mustPoll && this.#own === undefined) this.#polled(checkpoint);
        }
      } catch (error) {
        if (this.#own === undefined)
          this.#warn('a standby cannot load the checkpoint, and tries again', error);
      }
      const waitMs = this.#pollMs;
      this.#pollMs = Math.min(MAX_POLL_MS, 2 * waitMs);
      await delay(waitMs, this.#deps.timers, this.#ended).catch(() => {});
    }
    this.#isPolling = false;
    this.#hinderedSinceMs = undefined;
  }

  /** A load on the writer's own connection may see a checkpoint that is not committed yet. */
  #confirmed(loaded: Checkpoint | undefined): void {
    const both = [loaded, this.#own?.checkpoint];
    this.#deps.waits.settle(CONFIRMED, (place) =>
      Math.min(...both.map((checkpoint) => offsetIn(checkpoint, place) ?? -1)),
    );
  }

  #polled(checkpoint: Checkpoint | undefined): void {
    if (checkpoint?.version === this.#settings.version) this.#settleBy(checkpoint);
    const obstacle = this.#obstacleIn(checkpoint);
    if (obstacle === undefined) {
      this.#hinderedSinceMs = undefined;
      this.#lastWarning = undefined;
      return;
    }
    // Not at once, as this instance may be about to be elected.
    const nowMs = this.#deps.clock.monotonicMs();
    this.#hinderedSinceMs ??= nowMs;
    if (nowMs - this.#hinderedSinceMs >= WARN_AFTER_TIMEOUTS * this.#settings.sessionTimeoutMs)
      this.#warn(obstacle);
  }

  /** The active instance may have another database, version or topics. Then no wait would end. */
  #obstacleIn(checkpoint: Checkpoint | undefined): Warning | undefined {
    if (checkpoint === undefined)
      return 'the database still has no checkpoint, so this standby waits; if the active instance writes to another database, give each its own `name`';
    const { version } = this.#settings;
    const waits =
      'waits until it takes over; to run both at once, give each its own name and tables';
    if (checkpoint.version !== version)
      return `the database has the rows of version ${checkpoint.version ?? 'none'}, so this standby with version ${version ?? 'none'} ${waits}`;
    const stored = checkpointsOf(checkpoint);
    const lacking = this.#deps.topics.find((name) => !stored.some(({ topic }) => topic === name));
    if (lacking !== undefined)
      return `the active instance does not read ${lacking}, so this standby ${waits}`;
    const foreign = this.#places?.length ? this.#foreignIn(checkpoint) : undefined;
    return foreign === undefined
      ? undefined
      : `the active instance also reads ${foreign}, so this standby ${waits}`;
  }

  /** A topic that this instance does not read. It will rebuild such rows when it takes over. */
  #foreignIn(checkpoint: Checkpoint): string | undefined {
    return checkpointsOf(checkpoint).find(({ topic }) => !this.#deps.topics.includes(topic))?.topic;
  }

  #settleBy(checkpoint: Checkpoint | undefined): void {
    if (checkpoint === undefined) return;
    const places = this.#places ?? [];
    const ids = new Map(checkpointsOf(checkpoint).map(({ topic, topicId }) => [topic, topicId]));
    // The offsets of an earlier topic of the same name say nothing.
    if (places.some(({ topic, topicId }) => ids.has(topic) && ids.get(topic) !== topicId)) return;
    this.#deps.waits.settle(CONFIRMED, (place) => offsetIn(checkpoint, place));
    const isIn = (place: LastPlace): boolean =>
      ids.has(place.topic) && (offsetIn(checkpoint, place) ?? 0) > place.offset;
    if (places.length === 0 || !places.every(isIn) || this.#foreignIn(checkpoint)) return;
    this.#places = [];
    this.#deps.onCaughtUp();
  }

  #warn(text: Warning, err?: unknown): void {
    if (text !== this.#lastWarning && !this.#ended.aborted) this.#deps.logger.warn({ err }, text);
    this.#lastWarning = text;
  }
}
