import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import type { PartitionOwner, QueueDeps } from './queue-deps.ts';
import { QueueRetrier } from './queue-retrier.ts';

/** From the start of a confirmation. It outlasts a slow one, which has to ask the controller. */
const VALID_MS = 2_000;
/** So long after a leader began, the one before may still hand out jobs. Clocks differ in speed. */
export const OVERLAP_MS: number = 1.1 * VALID_MS;
/** Asked this often, the gate renews its confirmation before it runs out. */
export const RENEWAL_MS: number = VALID_MS / 4;

/**
 * Stops a leader that was deposed without knowing it. It lacks the newest erase markers, and would
 * hand out erased events. So it needs a recent confirmation, and the next leader holds markers back
 * for `OVERLAP_MS`. A confirmation for each job would add a round trip to every one.
 */
export class LeaderGate {
  readonly #partition: Partition;
  readonly #owner: PartitionOwner;
  readonly #deps: QueueDeps;
  readonly #retrier: QueueRetrier;
  #confirmedMs = Number.NEGATIVE_INFINITY;
  #isConfirming = false;

  constructor(partition: Partition, owner: PartitionOwner, deps: QueueDeps) {
    this.#partition = partition;
    this.#owner = owner;
    this.#deps = deps;
    this.#retrier = new QueueRetrier('its leader may lack erase markers', deps, owner.signal);
  }

  /** Empty if there is none. */
  get obstacle(): string {
    return this.#retrier.obstacle;
  }

  /** Whether a job may be handed out now. Renews the confirmation early, and then wakes the queue. */
  admits(): boolean {
    const ageMs = this.#deps.clock.monotonicMs() - this.#confirmedMs;
    if (ageMs > VALID_MS / 2 && !this.#isConfirming) this.#owner.run(this.#confirm());
    return ageMs < VALID_MS;
  }

  async #confirm(): Promise<void> {
    const { clock, nodeId } = this.#deps;
    this.#isConfirming = true;
    while (this.#isConfirming && !this.#owner.signal.aborted) {
      const beganMs = clock.monotonicMs();
      if (await this.#partition.isConfirmedLeader()) {
        this.#confirmedMs = beganMs;
        this.#isConfirming = false;
        this.#retrier.succeeded();
        this.#owner.wake();
      } else {
        const detail = `neither its followers nor a controller confirm that broker ${nodeId} still leads`;
        await this.#retrier.failed(new ApiError(Errors.NOT_LEADER_OR_FOLLOWER, detail));
      }
    }
  }
}
