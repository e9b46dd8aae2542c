import { NO_PAUSES, type PauseStats, stretchedSessionMs } from '../../../base/env/pause-watch.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import type { MetadataImage } from '../../metadata/image.ts';

/**
 * When the active controller last heard from each broker, in memory only. A broker that is silent
 * for the session timeout is fenced. That timeout grows with the recent pauses of the broker and of
 * this node. Times are from a monotonic clock, in ms.
 *
 * Safety does not depend on sessions. They only decide when a broker is fenced; its broker epoch
 * keeps it out.
 */
export class BrokerSessions {
  readonly #timeoutMs: number;
  /** The broker that has been silent longest comes first. */
  readonly #heardMs = new Map<NodeId, number>();
  readonly #pausesMs = new Map<NodeId, number>();
  readonly #pauseStats: PauseStats;

  constructor(timeoutMs: number, pauseStats: PauseStats = NO_PAUSES) {
    this.#timeoutMs = timeoutMs;
    this.#pauseStats = pauseStats;
  }

  /** Records the longest recent pause that a broker reports. */
  paused(nodeId: NodeId, pauseMs: number): void {
    this.#pausesMs.set(nodeId, pauseMs);
  }

  timeoutOf(nodeId: NodeId): number {
    const pauseMs = Math.max(this.#pausesMs.get(nodeId) ?? 0, this.#pauseStats.pauseMs);
    return stretchedSessionMs(this.#timeoutMs, pauseMs);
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
    return heardMs !== undefined && nowMs < heardMs + this.timeoutOf(nodeId);
  }

  /** The brokers with expired sessions, longest silent first. They stay until `end`. */
  expired(nowMs: number): NodeId[] {
    return [...this.#heardMs.keys()].filter((nodeId) => !this.isAlive(nodeId, nowMs));
  }

  /** The time at which the next session expires; null if there is none. */
  get nextExpiryMs(): number | null {
    const ends = Array.from(this.#heardMs, ([nodeId, heardMs]) => heardMs + this.timeoutOf(nodeId));
    return ends.length === 0 ? null : Math.min(...ends);
  }
}
