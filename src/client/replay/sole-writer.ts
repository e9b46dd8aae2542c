import type { Logger } from '../../telemetry/logger.ts';
import type { DatabaseProjectionOptions } from '../api/projection.ts';
import type { Checkpoint } from '../api/replay.ts';
import type { Serialization } from '../api/serialization.ts';
import type { AnyRecord } from '../client-env.ts';
import { argumentError } from '../errors.ts';
import {
  type AnyReplay,
  DatabaseFeed,
  type DatabaseWriter,
  type WriterDeps,
} from './database-feed.ts';
import { withVersion } from './projection.ts';
import { MissedTombstones, offsetIn } from './replay.ts';

export type SoleOptions = DatabaseProjectionOptions<Serialization, Serialization>;

/** Writes for a projection without a name, whose application stores the checkpoint itself. */
export class SoleWriter implements DatabaseWriter {
  readonly isActive = true;
  readonly #options: SoleOptions;
  readonly #deps: WriterDeps;
  readonly #logger: Logger;
  #replay: AnyReplay | undefined;
  /** How far the database is. */
  #written: Checkpoint | undefined;
  #isCaughtUp = false;

  constructor(options: SoleOptions, deps: WriterDeps, logger: Logger) {
    this.#options = options;
    this.#deps = deps;
    this.#logger = logger;
  }

  async run(): Promise<void> {
    const { load, clear, version } = this.#options;
    const { open, stopped } = this.#deps;
    let from = (await load()) ?? undefined;
    if (from !== undefined && !Array.isArray(from.offsets))
      throw argumentError('`load` must return the checkpoint that `write` got, or undefined');
    for (let mustClear = from !== undefined && from.version !== version; !stopped.aborted; ) {
      if (mustClear) {
        from = undefined;
        this.#written = undefined;
        await clear();
        if (stopped.aborted) return;
      }
      const feed = new DatabaseFeed(open, from, (records, replay) => this.#write(records, replay));
      this.#replay = feed.replay;
      try {
        return await feed.run(stopped);
      } catch (err) {
        if (!(err instanceof MissedTombstones)) throw err;
        this.#logger.warn({ err }, 'the projection rebuilds its state');
        mustClear = true;
      }
    }
  }

  settle(): void {
    if (this.#replay !== undefined)
      this.#deps.waits.settle(this.#replay, (place) => offsetIn(this.#written, place));
  }

  async #write(records: readonly AnyRecord[], replay: AnyReplay): Promise<void> {
    const { isLive } = replay;
    const checkpoint = withVersion(replay.checkpoint(), this.#options);
    if (records.length > 0) await this.#options.write(records as never, checkpoint);
    this.#written = checkpoint;
    this.settle();
    if (!isLive || this.#isCaughtUp || !(await replay.checkTombstones())) return;
    this.#isCaughtUp = true;
    this.#deps.onCaughtUp();
  }
}
