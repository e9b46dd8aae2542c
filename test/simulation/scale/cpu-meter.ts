import { type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks';
import { setImmediate } from 'node:timers/promises';

/**
 * One callback with all its promise reactions. The system counts CPU time in ticks of about 4 ms.
 */
export interface Turn extends Owner {
  readonly cpuMs: number;
}

interface Owner {
  readonly node: number;
  /** False while the node starts or stops. No client waits for it then. */
  readonly isInService: boolean;
}

interface TimedTurn extends Turn {
  readonly fromMs: number;
  readonly toMs: number;
}

/**
 * Charges the thread's CPU time to the nodes, turn by turn. It leaves out garbage collection: the
 * nodes share one heap, so a collection says nothing of the node that it interrupts.
 */
export class CpuMeter {
  readonly #collections: PerformanceEntry[] = [];
  readonly #observer = new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) this.#collections.push(entry);
  });
  readonly #turns: TimedTurn[] = [];
  #owner: Owner | undefined;
  #cpuMs = threadCpuMs();
  #wallMs = performance.now();

  constructor() {
    this.#observer.observe({ entryTypes: ['gc'] });
  }

  /** The present turn is this node's. */
  enter(owner: Owner): void {
    this.#owner ??= owner;
  }

  endTurn(): void {
    const [cpuMs, wallMs, owner] = [threadCpuMs(), performance.now(), this.#owner];
    if (owner !== undefined && cpuMs > this.#cpuMs) {
      this.#turns.push({
        ...owner,
        cpuMs: cpuMs - this.#cpuMs,
        fromMs: this.#wallMs,
        toMs: wallMs,
      });
    }
    [this.#cpuMs, this.#wallMs, this.#owner] = [cpuMs, wallMs, undefined];
  }

  /** Returns the turns in which the system has counted CPU time. */
  async stop(): Promise<Turn[]> {
    // Node reports collections in later turns of the real event loop, which a simulation never lets
    // happen.
    for (let turn = 0; turn < 3; turn++) await setImmediate();
    this.#observer.disconnect();
    return this.#turns.map((turn) => ({
      ...turn,
      cpuMs: turn.cpuMs * (1 - this.#collectedMs(turn) / (turn.toMs - turn.fromMs)),
    }));
  }

  #collectedMs({ fromMs, toMs }: TimedTurn): number {
    return this.#collections
      .filter(({ startTime }) => startTime >= fromMs && startTime < toMs)
      .reduce((sum, { duration }) => sum + duration, 0);
  }
}

function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}
