import { problem } from '../../../src/base/model/problems.ts';
import type { HealthProblem } from '../../../src/client/main.ts';
import { HealthChecks, OF_USERS, textOf } from '../cluster/health-checks.ts';
import { TrialStops } from '../cluster/trial-stops.ts';
import { type Defect, Defects, isNamed } from './defects.ts';
import type { MetadataWatch } from './metadata-watch.ts';
import type { Mishaps } from './mishaps.ts';
import { Operator } from './operator.ts';
import type { Stage } from './stage.ts';

const STEP_MS = 1_000;
/** Longer than a node that has failed again and again is held back, and then distrusted. */
const PATIENCE_MS = 120_000;
/** An operator acts on a problem that has been the same for so many checks. */
const STEADY_CHECKS = 3;
/** Advice that does not heal would go on for ever. */
const MAX_ACTIONS = 25;
const RESTING_DELAYS = 3;
/** The operator of this suite runs commands, and edits no node's settings. */
const IGNORED = [...OF_USERS, 'voter-list-outdated'];

/** The property of this suite, for the time after the storm. */
export class Recovery {
  readonly #stage: Stage;
  readonly #mishaps: Mishaps;
  readonly #watch: MetadataWatch;
  readonly #health: HealthChecks;
  readonly #operator: Operator;
  readonly #trials: TrialStops;
  #actions = 0;

  constructor(stage: Stage, mishaps: Mishaps, watch: MetadataWatch) {
    this.#stage = stage;
    this.#mishaps = mishaps;
    this.#watch = watch;
    this.#health = new HealthChecks(stage.world);
    this.#operator = new Operator(stage, mishaps);
    this.#trials = new TrialStops(stage);
  }

  /**
   * The cluster does all that it owes with no command, and health names the rest. Only then does an
   * operator follow one piece of advice. That goes on until the cluster is whole and health is silent.
   */
  async untilWhole(): Promise<void> {
    const { world, plan } = this.#stage;
    let [sinceMs, last, sameChecks] = [world.nowMs, '', 0];
    for (; ; await world.cluster.pass(STEP_MS)) {
      const problems = await this.#problems();
      if (await this.#trials.afterCheck(problems)) {
        [sinceMs, last] = [world.nowMs, ''];
        continue;
      }
      const defects = new Defects(this.#stage, this.#mishaps, problems).all();
      if (defects.length + problems.length === 0) return;
      const open = defects.filter((each) => !isNamed(each, problems));
      const isBusy = problems.some(
        ({ kind }) =>
          (kind === 'repair-running' && defects.length === 0) ||
          (kind === 'broker-empty' && plan.mode === 'balance' && defects.length === 0),
      );
      const state = `${problems.map(({ kind, nodeIds }) => `${kind} ${nodeIds}`)}`;
      sameChecks = open.length === 0 && !isBusy && state === last ? sameChecks + 1 : 1;
      last = state;
      world.note(() => `CHECK ${describe(open)}; health: ${state}`);
      if (sameChecks >= STEADY_CHECKS && (await this.#operator.act(problems))) {
        [sinceMs, last] = [world.nowMs, ''];
        if (++this.#actions > MAX_ACTIONS)
          throw new Error(`the advice does not heal, and health says: ${textOf(problems)}`);
      } else if (world.nowMs - sinceMs > PATIENCE_MS)
        throw new Error(`no repair: ${describe(open)}; health says: ${textOf(problems)}`);
    }
  }

  /** When nobody creates topics any more, a cluster that is whole stops moving. */
  async expectRest(): Promise<void> {
    const { world, plan } = this.#stage;
    // Balancing waits for nodes to be trusted, and health does not show that.
    const endMs = world.nowMs + (plan.mode === 'balance' ? PATIENCE_MS / 2 : 0);
    for (;;) {
      await this.untilWhole();
      const wholeMs = world.nowMs;
      await world.cluster.pass(RESTING_DELAYS * plan.delayMs);
      if (this.#watch.changedMs <= wholeMs) break;
      if (wholeMs >= endMs) throw new Error(`the cluster does not rest: ${this.#watch.lastChange}`);
    }
    const problems = await this.#problems();
    if (problems.length > 0) throw new Error(`at rest, health says: ${textOf(problems)}`);
    this.#stage.count(this.#actions === 0 ? 'seeds without an operator' : 'seeds with an operator');
  }

  async #problems(): Promise<readonly HealthProblem[]> {
    const found = await this.#health.check();
    const { lost } = this.#mishaps;
    // If no node serves, the command fails, and says so.
    const dark = {
      cause: 'no node answers',
      nextStep: '',
      nodeIds: [...lost, ...this.#stage.world.ids],
    };
    return found?.filter(({ kind }) => !IGNORED.includes(kind)) ?? [problem('no-controller', dark)];
  }
}

const describe = (defects: readonly Defect[]): string =>
  defects
    .slice(0, 5)
    .map(({ what, namedBy }) => (namedBy ? `${what}, which health does not name` : what))
    .join('; ') || 'the cluster owes nothing';
