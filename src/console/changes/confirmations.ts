import type { ClientEnv } from '../../client/client-env.ts';
import { randomId } from '../../env/random-id.ts';
import type { Preview } from '../api.ts';
import { Refusal } from '../refusal.ts';

const VALID_MS = 5 * 60_000;
const WAITING_MAX = 32;

/** A change that is checked and waits for its confirmation. */
export interface Plan extends Preview {
  /** Makes the change, and says what it has done. */
  apply(): Promise<string>;
}

/**
 * The plans that wait for a confirmation, each under a random token. A token works once and for its
 * own plan, so only a caller who has read the preview can make a change.
 */
export class Confirmations {
  readonly #env: Pick<ClientEnv, 'clock' | 'random'>;
  readonly #waiting = new Map<string, { readonly plan: Plan; readonly untilMs: number }>();

  constructor(env: Pick<ClientEnv, 'clock' | 'random'>) {
    this.#env = env;
  }

  /** Returns the token. When too many plans wait, the oldest one expires. */
  offer(plan: Plan): string {
    const token = randomId(this.#env.random);
    this.#waiting.set(token, { plan, untilMs: this.#env.clock.monotonicMs() + VALID_MS });
    if (this.#waiting.size > WAITING_MAX) this.#waiting.delete(this.#waiting.keys().next().value!);
    return token;
  }

  take(token: string): Plan {
    const found = this.#waiting.get(token);
    this.#waiting.delete(token);
    if (found !== undefined && this.#env.clock.monotonicMs() < found.untilMs) return found.plan;
    throw new Refusal(403, 'this preview is used or has expired; review the change again');
  }
}
