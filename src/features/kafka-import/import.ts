import { delay } from '../../base/env/abortable.ts';
import { Copier, type ImportDeps } from './copier.ts';
import { cutOver, tryOffsets } from './cut-over.ts';
import type { ImportOptions, Plan } from './plan/plan.ts';
import { Verifier } from './verifier.ts';

/** How often a run verifies while it waits for the operator, and how often it reads the settings. */
const ROUND_MS = 1_000;
const SETTINGS_MS = 30_000;
/** An obstacle that comes and goes is not named more often. */
const REMINDER_MS = 10_000;

export interface ImportState {
  readonly readBytes: number;
  /** The offsets that Kafka has and the copies lack. */
  readonly lag: number;
  readonly unverified: number;
}

export interface Imported {
  readonly topics: readonly { readonly name: string; readonly ends: readonly number[] }[];
  readonly groups: readonly string[];
}

/** One run of an import. It stores nothing but the copies, so another run can take over at any time. */
export class Import {
  readonly #deps: ImportDeps;
  readonly #copier: Copier;
  readonly #verifier: Verifier;
  readonly #options: ImportOptions;
  readonly #say: (text: string) => void;

  static async begin(
    deps: ImportDeps,
    plan: Plan,
    options: ImportOptions,
    say: (text: string) => void,
  ): Promise<Import> {
    return new Import(deps, await Copier.begin(deps, plan.topics, options.configs), options, say);
  }

  private constructor(
    deps: ImportDeps,
    copier: Copier,
    options: ImportOptions,
    say: (text: string) => void,
  ) {
    this.#deps = deps;
    this.#copier = copier;
    this.#verifier = new Verifier(deps, copier);
    this.#options = options;
    this.#say = say;
  }

  get state(): ImportState {
    return {
      readBytes: this.#deps.transfer.doneBytes,
      lag: this.#copier.copies.reduce(
        (sum, { span, offset }) => sum + Math.max(0, span.end - offset),
        0,
      ),
      unverified: this.#verifier.offsetsLeft,
    };
  }

  /** Copies until the signal aborts. */
  async follow(): Promise<never> {
    await this.#copySettings();
    await this.#copier.catchUp();
    this.#say(
      'the copy has caught up, and follows Kafka; to cut over, stop this command and run it with --finish',
    );
    for (;;) {
      await this.#copier.during(this.#pause(SETTINGS_MS));
      await this.#copySettings();
    }
  }

  /** @param confirm resolves when the operator says that the clients have stopped */
  async finish(confirm: () => Promise<void>): Promise<Imported> {
    const [copier, verifier] = [this.#copier, this.#verifier];
    const { skippedGroups } = this.#options;
    const { clock } = this.#deps.cluster.env;
    const saidMs = new Map<string, number>();
    const onWait = (obstacle: string): void => {
      const kind = obstacle.slice(0, 20);
      if (clock.monotonicMs() < (saidMs.get(kind) ?? -Infinity) + REMINDER_MS) return;
      saidMs.set(kind, clock.monotonicMs());
      this.#say(`waiting, as ${obstacle}`);
    };
    const deps = { ...this.#deps, copier, verifier, skippedGroups, onWait };
    await this.#copySettings();
    await verifier.verify();
    await tryOffsets(deps);
    const confirmed = confirm().then(() => true);
    // So that little is left to verify during the downtime.
    for (let round = 1; !(await Promise.race([confirmed, this.#pause(ROUND_MS)])); round++) {
      if (round % (SETTINGS_MS / ROUND_MS) === 0) await this.#copySettings();
      await verifier.verify();
    }
    const { ends, groups } = await cutOver(deps);
    return {
      topics: copier.topics.map(({ name }, at) => ({ name, ends: ends[at]! })),
      groups: groups.map(({ groupId }) => groupId),
    };
  }

  #copySettings(): Promise<void> {
    const copier = this.#copier;
    return copier.endure(async () =>
      copier.copySettings((await this.#deps.cluster.snapshot()).image),
    );
  }

  #pause(ms: number): Promise<void> {
    const { env, signal } = this.#deps.cluster;
    return delay(ms, env.timers, signal);
  }
}
