import { withTimeout } from '../../base/env/abortable.ts';
import type { Timer, Timers } from '../../base/env/ports.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import type { BrokerEpoch, DamagedReplica, NodeId } from '../../base/model/ids.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { BrokerHeartbeat, HeartbeatResponse } from '../controller/brokers/heartbeat.ts';

/** A broker that is not in service sends heartbeats this often, as clients wait for it. */
const UNSETTLED_MS = 100;

export interface LifecycleDeps {
  readonly timers: Timers;
  readonly logger: Logger;
  heartbeat(beat: BrokerHeartbeat): Promise<HeartbeatResponse>;
  /** The position of the metadata that this broker has applied. */
  position(): number;
  /** Whether the broker asks to be fenced, so that other brokers lead its partitions. */
  wantsFence(): boolean;
  /** The damaged replicas of this broker that other replicas can replace. */
  damaged(): readonly DamagedReplica[];
  /** Another process has taken this broker's place: it must serve nothing any more. Called once. */
  onReplaced(error: Error): void;
}

/**
 * The heartbeats of a registered broker (KIP-631). The broker begins fenced, is in service while
 * its heartbeats arrive, and asks to be fenced before it stops.
 */
export class BrokerLifecycle {
  readonly #identity: { readonly nodeId: NodeId; readonly brokerEpoch: BrokerEpoch };
  readonly #intervalMs: number;
  readonly #deps: LifecycleDeps;
  readonly #inService = Promise.withResolvers<void>();
  readonly #left = Promise.withResolvers<void>();
  #timer: Timer | null = null;
  #isBeating = false;
  #isOver = false;
  #wantsShutdown = false;

  constructor(
    identity: { readonly nodeId: NodeId; readonly brokerEpoch: BrokerEpoch },
    intervalMs: number,
    deps: LifecycleDeps,
  ) {
    this.#identity = identity;
    this.#intervalMs = intervalMs;
    this.#deps = deps;
    // A rejection that no caller waits for must not end the process.
    this.#inService.promise.catch(() => {});
  }

  /**
   * Sends heartbeats from now on; resolves when the controller has brought the broker into service.
   */
  start(): Promise<void> {
    void this.#beat();
    return this.#inService.promise;
  }

  /**
   * Asks the controller to take the broker out of service. Resolves when it has, or after
   * `maxWaitMs`.
   */
  async leave(maxWaitMs: number): Promise<void> {
    if (this.#isOver) return;
    this.#wantsShutdown = true;
    this.#soon();
    await withTimeout(maxWaitMs, this.#deps.timers, () => this.#left.promise, undefined);
    this.stop();
  }

  stop(): void {
    this.#isOver = true;
    this.#timer?.cancel();
    this.#left.resolve();
    this.#inService.reject(new ApiError(Errors.BROKER_STOPPING, 'the broker has stopped'));
  }

  #soon(): void {
    if (this.#isOver || this.#isBeating) return;
    this.#timer?.cancel();
    void this.#beat();
  }

  async #beat(): Promise<void> {
    this.#isBeating = true;
    const asked = this.#wantsShutdown;
    let isSettled = false;
    try {
      isSettled = this.#took(await this.#deps.heartbeat(this.#next()), asked);
    } catch (error) {
      this.#failed(error);
    }
    // The broker may have stopped, or begun to leave, during the heartbeat.
    this.#isBeating = false;
    if (this.#isOver) return;
    const waitMs = isSettled && this.#wantsShutdown === asked ? this.#intervalMs : UNSETTLED_MS;
    this.#timer = this.#deps.timers.after(waitMs, () => void this.#beat());
  }

  #next(): BrokerHeartbeat {
    return {
      ...this.#identity,
      currentPosition: this.#deps.position(),
      wantsFence: this.#deps.wantsFence(),
      wantsShutdown: this.#wantsShutdown,
      damaged: this.#deps.damaged(),
    };
  }

  /**
   * Takes the controller's response. Returns true if the next heartbeat can wait for its usual
   * time.
   */
  #took({ isFenced, shouldShutdown }: HeartbeatResponse, asked: boolean): boolean {
    if (asked) {
      if (shouldShutdown) this.#left.resolve();
      return shouldShutdown;
    }
    if (!isFenced) this.#inService.resolve();
    return !isFenced;
  }

  #failed(error: unknown): void {
    const { logger, onReplaced } = this.#deps;
    if (error instanceof ApiError && error.error === Errors.STALE_BROKER_EPOCH) {
      this.stop();
      onReplaced(error);
      return;
    }
    logger.warn({ err: error }, 'a heartbeat of the broker was not answered');
  }
}
