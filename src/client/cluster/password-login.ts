import { Renewable } from '../../base/env/renewable.ts';
import { Errors } from '../../base/model/errors.ts';
import { rpcStatusOfError } from '../../base/rpc/error-message.ts';
import { closingWith } from '../../base/rpc/stream-owner.ts';
import { type Channel, RpcError, type RpcStatus } from '../../base/rpc/transport.ts';
import type { ClientEnv } from '../client-env.ts';
import type { ClientLogger } from '../warnings.ts';

const READ_TIMEOUT_MS = 5_000;
/** A password never changes in the cluster and in its file at once. They may differ for this long. */
const GRACE_MS = 3 * 60_000;
/** Longer than any backoff between two retries. */
const PAUSE_MS = 60_000;
/** Refused calls are retried, and must not flood a secret manager. */
const MIN_READ_INTERVAL_MS = 1_000;

/** A password that the client reads again when a broker refuses it, and once a minute. */
export class PasswordLogin {
  readonly #header: Renewable<string>;
  readonly #env: ClientEnv;
  readonly #logger: ClientLogger;
  #hasWorked = false;
  #refused: { readonly sinceMs: number; readMs: number } | undefined;

  /** @param read returns the header `authorization` */
  constructor(read: () => Promise<string>, env: ClientEnv, logger: ClientLogger) {
    const onFailed = (err: unknown): void =>
      logger.warn({ err }, 'the password cannot be reloaded; the previous one stays in use');
    this.#header = new Renewable({ read, onFailed, timeoutMs: READ_TIMEOUT_MS }, env.timers);
    this.#env = env;
    this.#logger = logger;
  }

  /** Must have resolved before the first call. */
  async open(): Promise<void> {
    await this.#header.reload();
  }

  authorization(): string {
    this.#header.reloadIfOld();
    return this.#header.value!;
  }

  /** During a change of the password, this channel reports a refusal as retriable. */
  wrap(inner: Channel): Channel {
    return {
      unary: async (path, request, options) => {
        try {
          const response = await inner.unary(path, request, options);
          this.#hasWorked = true;
          this.#refused = undefined;
          return response;
        } catch (error) {
          if (!(error instanceof RpcError) || !this.#mayRenew(error.status)) throw error;
          // The broker has not carried out the call.
          throw new RpcError({ ...retriable(error.status), neverSent: true });
        }
      },
      stream: (path, events, routing) =>
        inner.stream(
          path,
          closingWith(events, (status) => (this.#mayRenew(status) ? retriable(status) : status)),
          routing,
        ),
      close: () => inner.close(),
    };
  }

  /** Starts a reload if the status is a refusal, and tells whether the caller should retry. */
  #mayRenew({ errorCode }: RpcStatus): boolean {
    if (errorCode !== Errors.SASL_AUTHENTICATION_FAILED.code || !this.#hasWorked) return false;
    const nowMs = this.#env.clock.monotonicMs();
    // After a pause, this is another change, or the client has yet to try the renewed password.
    if (this.#refused === undefined || nowMs - this.#refused.readMs > PAUSE_MS) {
      this.#refused = { sinceMs: nowMs, readMs: Number.NEGATIVE_INFINITY };
      this.#logger.warn(
        {},
        `the cluster refuses the password; the client reloads it for up to ${GRACE_MS / 60_000} minutes`,
      );
    }
    if (nowMs - this.#refused.readMs >= MIN_READ_INTERVAL_MS) {
      this.#refused.readMs = nowMs;
      void this.#header.reload();
    }
    return nowMs - this.#refused.sinceMs < GRACE_MS;
  }
}

const retriable = (status: RpcStatus): RpcStatus => ({
  ...status,
  ...rpcStatusOfError(Errors.LOGIN_EXPIRED, status.message),
});
