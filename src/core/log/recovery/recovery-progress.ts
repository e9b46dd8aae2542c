import type { Clock } from '../../../base/env/ports.ts';
import type { LogReporter } from '../log-reporter.ts';

/** The progress of opening a data directory. */
export interface RecoveryState {
  readonly partitions: number;
  readonly partitionsDone: number;
  /** The bytes of segments that were checked so far. */
  readonly scannedBytes: number;
}

/** The shortest time between two lines in the log. */
const LINE_INTERVAL_MS = 1000;

/** Reports the progress of recovery: to the owner at every step, and in the log once a second. */
export class RecoveryProgress {
  readonly #clock: Clock;
  readonly #reporter: LogReporter;
  readonly #onState: (state: RecoveryState) => void;
  #state: RecoveryState;
  #reportedMs: number;

  constructor(
    partitions: number,
    clock: Clock,
    reporter: LogReporter,
    onState: (state: RecoveryState) => void,
  ) {
    this.#clock = clock;
    this.#reporter = reporter;
    this.#onState = onState;
    this.#state = { partitions, partitionsDone: 0, scannedBytes: 0 };
    this.#reportedMs = clock.monotonicMs();
    onState(this.#state);
  }

  get state(): RecoveryState {
    return this.#state;
  }

  scanned(bytes: number): void {
    this.#advance({ ...this.#state, scannedBytes: this.#state.scannedBytes + bytes });
  }

  partitionDone(): void {
    this.#advance({ ...this.#state, partitionsDone: this.#state.partitionsDone + 1 });
  }

  #advance(state: RecoveryState): void {
    this.#state = state;
    this.#onState(state);
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#reportedMs < LINE_INTERVAL_MS) return;
    this.#reportedMs = nowMs;
    this.#reporter.info({ ...state }, 'opening the logs');
  }
}
