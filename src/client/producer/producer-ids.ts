import type { Clock, Random } from '../../base/env/ports.ts';
import { producerId } from '../../base/model/ids.ts';
import { adminMethods } from '../../base/rpc/api/services.ts';
import { retryMs } from '../backoff.ts';
import { ATTEMPT_TIMEOUT_MS, type BrokerChannels } from '../cluster/broker-channels.ts';
import { REFUSAL_MS } from '../cluster/cluster-metadata.ts';
import { asVarveError, type VarveError } from '../errors.ts';
import type { ProducerIdentity } from './producer-batch.ts';

/** Gets the id under which an idempotent producer sends, when it first needs one. */
export class ProducerIds {
  readonly #timeoutMs: number;
  readonly #env: { readonly clock: Clock; readonly random: Random };
  readonly #channels: BrokerChannels;
  readonly #onChange: () => void;
  #current: ProducerIdentity | undefined;
  #error: VarveError | undefined;
  #isAsking = false;
  #attempts = 0;
  #askAtMs = Number.NEGATIVE_INFINITY;

  /** @param onChange is called when there is an id, and when there is an error */
  constructor(
    timeoutMs: number,
    env: { readonly clock: Clock; readonly random: Random },
    channels: BrokerChannels,
    onChange: () => void,
  ) {
    this.#timeoutMs = timeoutMs;
    this.#env = env;
    this.#channels = channels;
    this.#onChange = onChange;
  }

  /** The id in use; `undefined` while there is none. */
  get current(): ProducerIdentity | undefined {
    return this.#current;
  }

  /** Why there is no id. */
  get error(): VarveError | undefined {
    const isOld = this.#env.clock.monotonicMs() - this.#askAtMs >= REFUSAL_MS;
    return isOld && this.#error?.retriable === false ? undefined : this.#error;
  }

  /** When `ask` may be called again after a failure. */
  get askAtMs(): number {
    return this.#askAtMs;
  }

  /** Gets an id if there is none, one call at a time. */
  ask(): void {
    const isEarly = this.#env.clock.monotonicMs() < this.#askAtMs;
    if (this.#isAsking || this.#current !== undefined || isEarly) return;
    this.#isAsking = true;
    const { allocateProducerId } = adminMethods;
    const response = this.#channels.callAny(
      allocateProducerId,
      {},
      { timeoutMs: this.#timeoutMs, attemptTimeoutMs: ATTEMPT_TIMEOUT_MS },
    );
    response.then(
      ({ producerId: id, producerEpoch: epoch }) => {
        this.#current = { id: producerId(id), epoch };
        this.#error = undefined;
        this.#attempts = 0;
        this.#asked();
      },
      (cause: unknown) => {
        this.#error = asVarveError(cause, 'no producer id');
        const waitMs = retryMs(this.#attempts, this.#env.random);
        this.#attempts++;
        this.#askAtMs = this.#env.clock.monotonicMs() + waitMs;
        this.#asked();
      },
    );
  }

  /** A partition has used up the epochs of this id. The next `ask` gets another. */
  retire(identity: ProducerIdentity): void {
    if (this.#current === identity) this.#current = undefined;
  }

  #asked(): void {
    this.#isAsking = false;
    this.#onChange();
  }
}
