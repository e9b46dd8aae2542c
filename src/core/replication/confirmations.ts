import { withTimeout } from '../../base/env/abortable.ts';
import type { Clock, Timers } from '../../base/env/ports.ts';
import type { NodeId } from '../../base/model/ids.ts';
import type { Partition } from './partition.ts';
import { SharedRound } from './shared-round.ts';

/** If a follower has not echoed within this time, the leader asks the controller instead. */
const FOLLOWERS_MS = 200;
const CONTROLLER_MS = 1_500;
/**
 * A controller that has not answered is not asked again for this long. Otherwise a request for many
 * partitions would wait for each in turn.
 */
const REST_MS = 1_000;

export interface ConfirmationDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  /** True when a follower has said, after this call, that it still follows the partition. */
  echo(follower: NodeId, partition: Partition): Promise<boolean>;
  /** Resolves when this broker has applied all metadata that were committed before the call. */
  catchUp(signal: AbortSignal): Promise<void>;
}

/**
 * Finds out whether a replica still has its role. There are no leases, so a leader may have been
 * deposed without knowing it, and a follower may have left the ISR.
 */
export class Confirmations {
  readonly #deps: ConfirmationDeps;
  readonly #controller = new SharedRound(() => this.#askController());
  /** Followers with an overdue echo. They would answer a new one even later. */
  readonly #silent = new Set<NodeId>();
  #restsUntilMs = Number.NEGATIVE_INFINITY;

  constructor(deps: ConfirmationDeps) {
    this.#deps = deps;
  }

  /** True if the replica has every record that was safe before this call. Never rejects. */
  async confirm(partition: Partition): Promise<boolean> {
    const epoch = partition.readableEpoch;
    if (!(await this.#askFollowers(partition)) && !(await this.#controller.join())) return false;
    // Meanwhile the replica may have heard that its role has ended.
    return epoch !== null && partition.readableEpoch === epoch;
  }

  /**
   * The next leader comes from the ISR, and stops following before it leads. With fewer than
   * `min.insync.replicas` in sync it may come from outside the ISR, so echoes prove nothing.
   */
  async #askFollowers(partition: Partition): Promise<boolean> {
    const { inSync } = partition;
    if (inSync === null || !inSync.hasMinInSync || !inSync.hasOthers) return false;
    const pending = new Set(inSync.mayLead);
    if (pending.values().some((node) => this.#silent.has(node))) return false;
    const echo = (node: NodeId) =>
      this.#deps.echo(node, partition).finally(() => {
        pending.delete(node);
        this.#silent.delete(node);
      });
    const echoes = () => Promise.all([...pending].map(echo));
    const answers = await withTimeout(FOLLOWERS_MS, this.#deps.timers, echoes, [false]);
    for (const node of pending) this.#silent.add(node);
    return !answers.includes(false);
  }

  async #askController(): Promise<boolean> {
    const { clock, timers } = this.#deps;
    if (clock.monotonicMs() < this.#restsUntilMs) return false;
    const catchUp = (late: AbortSignal) => this.#deps.catchUp(late).then(() => true);
    if (await withTimeout(CONTROLLER_MS, timers, catchUp, false).catch(() => false)) return true;
    this.#restsUntilMs = clock.monotonicMs() + REST_MS;
    return false;
  }
}
