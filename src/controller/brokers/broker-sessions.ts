import type { MetadataImage } from '../../metadata/image.ts';
import type { NodeId } from '../../model/ids.ts';

/**
 * When the active controller last heard from each broker, in memory only. A broker that is silent
 * for the session timeout is fenced. Times are from a monotonic clock, in ms.
 *
 * Safety does not depend on sessions. They only decide when a broker is fenced; its broker epoch
 * keeps it out.
 */
export class BrokerSessions {
  readonly #timeoutMs: number;
  /** The broker that has been silent longest comes first. */
  readonly #heardMs = new Map<NodeId, number>();

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Starts a session for every broker in service when this node becomes the active controller, as
   * brokers could not reach it before. The controller also does this after a pause of its own
   * process, when heartbeats are still unread.
   */
  begin(image: MetadataImage, nowMs: number): void {
    this.#heardMs.clear();
    for (const { nodeId, state } of image.brokers.values()) {
      if (state !== 'fenced') this.#heardMs.set(nodeId, nowMs);
    }
  }

  /** Records a registration, or a heartbeat that was accepted. */
  heard(nodeId: NodeId, nowMs: number): void {
    this.#heardMs.delete(nodeId);
    this.#heardMs.set(nodeId, nowMs);
  }

  /** Ends the session of a broker that was fenced or unregistered. */
  end(nodeId: NodeId): void {
    this.#heardMs.delete(nodeId);
  }

  isAlive(nodeId: NodeId, nowMs: number): boolean {
    const heardMs = this.#heardMs.get(nodeId);
    return heardMs !== undefined && nowMs < heardMs + this.#timeoutMs;
  }

  /** The brokers with expired sessions, longest silent first. They stay until `end`. */
  expired(nowMs: number): NodeId[] {
    const ids: NodeId[] = [];
    for (const [nodeId, heardMs] of this.#heardMs) {
      if (nowMs < heardMs + this.#timeoutMs) break;
      ids.push(nodeId);
    }
    return ids;
  }

  /** The time at which the next session expires; null if there is none. */
  get nextExpiryMs(): number | null {
    for (const heardMs of this.#heardMs.values()) return heardMs + this.#timeoutMs;
    return null;
  }
}
