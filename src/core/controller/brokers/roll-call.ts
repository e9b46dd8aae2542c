import type { NodeId } from '../../../base/model/ids.ts';
import type { MetadataImage } from '../../metadata/image.ts';

/**
 * Finds out which brokers have survived an outage, so that the controller can fence the dead ones
 * in one entry. Brokers that are fenced together all stay in sync or eligible, and any two of them
 * can vouch for each other. Fenced one by one, only the last two could.
 */
export class RollCall {
  /** Resolves when the dead brokers are fenced, or that has failed. */
  readonly ended: Promise<void>;
  readonly #unknown = new Set<NodeId>();
  readonly #dead = new Set<NodeId>();
  readonly #result = Promise.withResolvers<NodeId[]>();
  #isOpen = true;

  constructor({ brokers }: MetadataImage, fence: (ids: readonly NodeId[]) => Promise<void>) {
    // Not at once: a heartbeat completes the roll call inside a decision of the controller.
    this.ended = this.#result.promise.then((dead) => (dead.length > 0 ? fence(dead) : undefined));
    for (const { nodeId, state } of brokers.values())
      if (state !== 'fenced') this.#unknown.add(nodeId);
    this.#endIfComplete();
  }

  /** Whether the fate of some broker is still unknown. */
  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** The registered process has sent a heartbeat. */
  alive(nodeId: NodeId): void {
    this.#unknown.delete(nodeId);
    this.#dead.delete(nodeId);
    this.#endIfComplete();
  }

  /** The registered processes of these brokers have ended or timed out. */
  dead(ids: readonly NodeId[]): void {
    for (const id of ids) {
      this.#unknown.delete(id);
      this.#dead.add(id);
    }
    this.#endIfComplete();
  }

  /** This node is no longer the active controller. */
  cancel(): void {
    this.#isOpen = false;
    this.#result.resolve([]);
  }

  #endIfComplete(): void {
    if (!this.#isOpen || this.#unknown.size > 0) return;
    this.#isOpen = false;
    this.#result.resolve([...this.#dead]);
  }
}
