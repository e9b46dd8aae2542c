import { randomId } from '../../../base/env/random-id.ts';
import type { ClientEnv } from '../../../client/client-env.ts';
import { errorText } from '../../../client/error-text.ts';
import { VarveError } from '../../../client/errors.ts';
import type { Preview } from '../api.ts';
import { Refusal } from '../refusal.ts';

const VALID_MS = 5 * 60_000;
const KEPT_MAX = 32;

/** A change that is checked and waits for its confirmation. */
export interface Plan extends Preview {
  /** Makes the change, and says what it has done. `force` confirms the loss that the node names. */
  apply(force?: boolean): Promise<string>;
}

interface Offer {
  readonly plan: Plan;
  readonly untilMs: number;
}

/**
 * The plans that wait for a confirmation, each under a random token, so only a caller who has read
 * the preview can make a change. A plan is applied at most once. Its token then gives the same
 * outcome again, for a browser that has missed the response.
 */
export class Confirmations {
  readonly #env: Pick<ClientEnv, 'clock' | 'random'>;
  readonly #waiting = new Map<string, Offer>();
  readonly #outcomes = new Map<string, Promise<string>>();

  constructor(env: Pick<ClientEnv, 'clock' | 'random'>) {
    this.#env = env;
  }

  /** Returns the token. When too many plans wait, the oldest one expires. */
  offer(plan: Plan): string {
    const token = randomId(this.#env.random);
    keep(this.#waiting, token, { plan, untilMs: this.#env.clock.monotonicMs() + VALID_MS });
    return token;
  }

  /** @param onFirst is called before the plan is applied */
  confirm(token: string, onFirst: (plan: Plan) => void): Promise<string> {
    const known = this.#outcomes.get(token);
    if (known !== undefined) return known;
    const found = this.#waiting.get(token);
    this.#waiting.delete(token);
    if (found === undefined || this.#env.clock.monotonicMs() >= found.untilMs)
      throw new Refusal(
        403,
        'this preview has expired; if you have confirmed it before, check whether the change was made before you review it again',
      );
    onFirst(found.plan);
    const outcome = found.plan.apply().catch(asFinal);
    keep(this.#outcomes, token, outcome);
    return outcome;
  }
}

function keep<T>(newest: Map<string, T>, token: string, value: T): void {
  if (newest.set(token, value).size > KEPT_MAX) newest.delete(newest.keys().next().value!);
}

/** Another confirmation gets the same outcome, so the status must not invite one. */
function asFinal(error: unknown): never {
  if (!VarveError.is(error) || !error.retriable) throw error;
  const advice = 'check whether the change was made before you review it again';
  throw new Refusal(409, `${errorText(error)}; ${advice}`);
}
