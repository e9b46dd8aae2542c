import type { PauseStats } from '../../../base/env/pause-watch.ts';
import type { Clock, Timer, Timers } from '../../../base/env/ports.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import { ClockReadings } from '../../../base/model/other-clocks.ts';
import type { BrokerImage, MetadataImage } from '../../metadata/image.ts';
import { BrokerSessions } from './broker-sessions.ts';
import { RollCall } from './roll-call.ts';

type Process = Pick<BrokerImage, 'nodeId' | 'directoryId' | 'incarnationId'>;
type Cause = 'silent' | 'gone' | 'outage';

export interface SessionKeeperDeps {
  /** The broker of this process. */
  readonly self?: Process;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly pauseStats?: PauseStats;
  /** The committed metadata. */
  image(): MetadataImage;
  /** Rejects if this node is no longer the active controller. */
  fence(ids: readonly NodeId[], cause: Cause): Promise<unknown>;
}

/** Fences the brokers that the active controller no longer hears from. */
export class SessionKeeper {
  readonly #timeoutMs: number;
  readonly #deps: SessionKeeperDeps;
  readonly #sessions: BrokerSessions;
  readonly #clocks = new ClockReadings();
  /** One entry for each request whose response a broker waits for. */
  readonly #holds = new Set<{ readonly nodeId: NodeId }>();
  /** Collects dead brokers after an outage, to fence them together. */
  #rollCall: RollCall | undefined;
  #isActive = false;
  #timer: Timer | null = null;
  #dueMs = 0;

  constructor(timeoutMs: number, deps: SessionKeeperDeps) {
    this.#timeoutMs = timeoutMs;
    this.#deps = deps;
    this.#sessions = new BrokerSessions(timeoutMs, deps.pauseStats);
  }

  setActive(isActive: boolean): void {
    this.#isActive = isActive;
    if (isActive) this.#sessions.begin(this.#deps.image(), this.#deps.clock.monotonicMs());
    this.#arm();
    this.#rollCall?.cancel();
    const { self } = this.#deps;
    // Suspect a cluster-wide outage only if this node has restarted too. Otherwise fail over at
    // once.
    if (!isActive || self === undefined || !this.#hasRestarted(self)) return;
    this.#rollCall = new RollCall(this.#deps.image(), (ids) => this.#fenceNow(ids, 'outage'));
    this.gone(self.nodeId);
  }

  /**
   * Delays a registration until the roll call ends. Registering fences the broker's previous
   * incarnation, which must be fenced together with the other dead brokers.
   */
  async beforeRegistration(broker: Process): Promise<void> {
    if (this.#rollCall?.isOpen && this.#hasRestarted(broker)) this.gone(broker.nodeId);
    await this.#rollCall?.ended;
  }

  isAlive(nodeId: NodeId): boolean {
    return this.#sessions.isAlive(nodeId, this.#deps.clock.monotonicMs());
  }

  /** Records a registration, or a heartbeat that was accepted. */
  heard(nodeId: NodeId): void {
    this.#sessions.heard(nodeId, this.#deps.clock.monotonicMs());
    this.#rollCall?.alive(nodeId);
    if (this.#timer === null) this.#arm();
  }

  /**
   * Keeps a session alive until the returned function is called. A broker sends nothing while it
   * waits for a response, so a quorum with slow disks would otherwise fence all brokers again and
   * again.
   */
  hold(nodeId: NodeId): () => void {
    const hold = { nodeId };
    this.#holds.add(hold);
    this.heard(nodeId);
    return () => this.#holds.delete(hold);
  }

  /** Records the longest recent pause that a broker reports, which lengthens its session. */
  paused(nodeId: NodeId, pauseMs: number): void {
    this.#sessions.paused(nodeId, pauseMs);
  }

  /** Records the wall clock of a broker, and returns those of the others. */
  exchangeClocks(nodeId: NodeId, wallMs: number): number[] {
    const nowMs = this.#deps.clock.monotonicMs();
    this.#clocks.note(nodeId, wallMs, nowMs);
    const others = [...this.#deps.image().brokers.keys()].filter((id) => id !== nodeId);
    return this.#clocks.of(others, nowMs);
  }

  timeoutOf(nodeId: NodeId): number {
    return this.#sessions.timeoutOf(nodeId);
  }

  /** Fences a broker whose process has ended, without waiting for its session to expire. */
  gone(nodeId: NodeId): void {
    const state = this.#deps.image().brokers.get(nodeId)?.state ?? 'fenced';
    if (this.#isActive && state !== 'fenced') this.#fence([nodeId], 'gone');
  }

  #arm(): void {
    this.#timer?.cancel();
    this.#timer = null;
    const { nextExpiryMs } = this.#sessions;
    if (!this.#isActive || nextExpiryMs === null) return;
    const nowMs = this.#deps.clock.monotonicMs();
    // A new session may expire before any current one, so wake within one base timeout.
    this.#dueMs = Math.min(nextExpiryMs, nowMs + this.#timeoutMs);
    const waitMs = Math.max(0, this.#dueMs - nowMs);
    this.#timer = this.#deps.timers.after(waitMs, () => this.#expireSessions());
  }

  #expireSessions(): void {
    this.#timer = null;
    const nowMs = this.#deps.clock.monotonicMs();
    // The timer is very late, so this process was paused. Heartbeats of that time are still unread,
    // and all sessions start again.
    const stoodStill = nowMs - this.#dueMs > this.#timeoutMs / 2;
    if (stoodStill) this.#sessions.begin(this.#deps.image(), nowMs);
    const held = new Set(Array.from(this.#holds, ({ nodeId }) => nodeId));
    for (const id of this.#sessions.expired(nowMs))
      if (held.has(id)) this.#sessions.heard(id, nowMs);
    const ids = this.#sessions.expired(nowMs);
    if (ids.length > 0) this.#fence(ids, 'silent');
    this.#arm();
  }

  #hasRestarted({ nodeId, directoryId, incarnationId }: Process): boolean {
    const known = this.#deps.image().brokers.get(nodeId);
    return known?.directoryId === directoryId && known.incarnationId !== incarnationId;
  }

  #fence(ids: readonly NodeId[], cause: Cause): void {
    for (const id of ids) this.#sessions.end(id);
    if (this.#rollCall?.isOpen) this.#rollCall.dead(ids);
    else void this.#fenceNow(ids, cause);
  }

  async #fenceNow(ids: readonly NodeId[], cause: Cause): Promise<void> {
    await this.#deps.fence(ids, cause).catch(() => this.#notFenced(ids));
  }

  /**
   * Restarts the sessions if the controller was too overloaded to fence, so that fencing is retried
   * when they expire. If another node is the active controller now, it keeps its own sessions.
   */
  #notFenced(ids: readonly NodeId[]): void {
    if (this.#isActive) for (const id of ids) this.heard(id);
  }
}
