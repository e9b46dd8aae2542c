import { quietResolvers } from '../quiet-resolvers.ts';

/**
 * The promises `caughtUp` and `done` of a projection. They note whether the application has them.
 */
export class Milestones {
  readonly caughtUp: PromiseWithResolvers<void> = quietResolvers();
  readonly done: PromiseWithResolvers<void> = quietResolvers();
  readonly #asked = new Set<'caughtUp' | 'done'>();
  #isCaughtUp = false;

  get isCaughtUp(): boolean {
    return this.#isCaughtUp;
  }

  /** The application has asked for a promise that can still bring it a failure. */
  get isAwaited(): boolean {
    return this.#asked.has('done') || (this.#asked.has('caughtUp') && !this.#isCaughtUp);
  }

  handOut(name: 'caughtUp' | 'done'): Promise<void> {
    this.#asked.add(name);
    return this[name].promise;
  }

  goLive(): void {
    this.#isCaughtUp = true;
    this.caughtUp.resolve();
  }

  fail(error: unknown): void {
    this.done.reject(error);
    this.caughtUp.reject(error);
  }
}
