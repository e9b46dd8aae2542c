import type { Checkpoint } from '../api/replay.ts';
import type { AnyRecord } from '../client-env.ts';
import type { RecordWaits } from './record-waits.ts';
import type { Replay } from './replay.ts';
import type { Batch, WriteRetries } from './write-retries.ts';

export type AnyReplay = Replay<unknown, unknown>;

/** Makes a replay that waits for `onWaiting` when it has no more records at hand. */
export type OpenReplay = (
  from: Checkpoint | 'earliest',
  onWaiting: () => Promise<void> | undefined,
) => AnyReplay;

/** What a database projection gives to its writer. */
export interface WriterDeps {
  readonly open: OpenReplay;
  readonly waits: RecordWaits;
  readonly onCaughtUp: () => void;
  /** Aborts at `stop` or `close`. */
  readonly stopped: AbortSignal;
}

/** Collects the records of a replay into writes to a database. None ends within an append. */
export class DatabaseFeed {
  readonly replay: AnyReplay;
  readonly #limit: Pick<WriteRetries, 'maxRecords'>;
  readonly #write: (batch: Batch, replay: AnyReplay) => Promise<void>;
  #records: AnyRecord[] = [];
  #isDivisible = false;
  #writing: Promise<void> | undefined;

  /** @param write the replay stands still until it has settled; the batch may be empty */
  constructor(
    open: OpenReplay,
    from: Checkpoint | undefined,
    limit: Pick<WriteRetries, 'maxRecords'>,
    write: (batch: Batch, replay: AnyReplay) => Promise<void>,
  ) {
    this.replay = open(from ?? 'earliest', () => this.#flush());
    this.#limit = limit;
    this.#write = write;
  }

  /** Ends after the last write, when the signal has aborted or the replay has failed. */
  async run(signal: AbortSignal): Promise<void> {
    const close = (): void => void this.replay.close();
    signal.addEventListener('abort', close);
    const ensureCapacity = (count: number): Promise<void> | undefined =>
      this.#records.length + count > this.#limit.maxRecords ? this.#flush() : undefined;
    try {
      for await (const write of this.replay.atomicWrites(ensureCapacity)) {
        this.#isDivisible = this.#records.length > 0;
        for (const record of 'records' in write ? write.records : [write])
          this.#records.push(record);
        if (this.#records.length >= this.#limit.maxRecords) await this.#flush();
      }
    } catch (error) {
      // The projection was closed before the replay had begun.
      if (!signal.aborted || Object(error).code !== 'CLOSED') throw error;
    } finally {
      signal.removeEventListener('abort', close);
      await this.replay.close();
      // A loop that is closed or aborted while it waits does not wait for the write.
      await this.#writing;
    }
  }

  #flush(): Promise<void> | undefined {
    if (!this.replay.hasBegun) return undefined;
    const batch = { records: this.#records, isDivisible: this.#isDivisible };
    this.#isDivisible = false;
    this.#records = [];
    this.#writing = this.#write(batch, this.replay);
    return this.#writing;
  }
}
