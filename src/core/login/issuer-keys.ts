import { fileURLToPath } from 'node:url';
import type { CryptoKey, JWSHeaderParameters } from 'jose';
import { fileText } from '../../base/config/file-text.ts';
import type { Clock, FileSystem, Timers } from '../../base/env/ports.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import { LoginError } from './login.ts';
import type { IssuerConfig } from './login-config.ts';

/** Keys are fetched again after this time, as one may have been withdrawn. */
const REFRESH_MS = 600_000;
/** The least time between two fetches, since any stranger can cause one with an unknown key. */
const PAUSE_MS = 5_000;
const TIMEOUT_MS = 5_000;
/** A token whose key is known waits only this long for a provider that hangs. */
const PATIENCE_MS = 1_000;
const MAX_BYTES = 1024 * 1024;

export interface KeyDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly files: Pick<FileSystem, 'readFile'>;
  readonly logger: Logger;
}

/** The public keys of one issuer. While it is away, those of the last fetch count. */
export class IssuerKeys {
  readonly #config: IssuerConfig;
  readonly #deps: KeyDeps;
  readonly #url: URL;
  #keys: ((header: JWSHeaderParameters) => Promise<CryptoKey>) | undefined;
  #fetchedMs = Number.NEGATIVE_INFINITY;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  /** Whether the latest fetch has succeeded. */
  #fetched = Promise.resolve(false);
  #fetchedOrSlow: Promise<unknown> = this.#fetched;

  constructor(config: IssuerConfig, deps: KeyDeps) {
    this.#config = config;
    this.#deps = deps;
    this.#url = new URL(config.jwksUrl);
  }

  /** How long a token that has passed with the present keys needs no new check. */
  get trustMs(): number {
    return Math.max(PAUSE_MS, REFRESH_MS - this.#ageMs);
  }

  /** Rejects with `LoginError`, or with an error that clients retry. */
  async keyFor(header: JWSHeaderParameters): Promise<CryptoKey> {
    if (this.#ageMs >= (this.#url.protocol === 'file:' ? PAUSE_MS : REFRESH_MS)) {
      this.#refresh();
      await this.#fetchedOrSlow;
    }
    const known = await this.#find(header);
    if (known !== undefined) return known;
    this.#refresh();
    if (!(await this.#fetched))
      throw new ApiError(
        Errors.NETWORK_EXCEPTION,
        'the broker cannot get the keys of the OpenID provider; its log says why',
      );
    const key = await this.#find(header);
    if (key !== undefined) return key;
    throw new LoginError('the "kid" of the token names no key of the provider');
  }

  get #ageMs(): number {
    return this.#deps.clock.monotonicMs() - this.#fetchedMs;
  }

  #find(header: JWSHeaderParameters): Promise<CryptoKey | undefined> | undefined {
    if (this.#ageMs >= this.#config.keysMaxAgeMs) return undefined;
    return this.#keys!(header).catch(() => undefined);
  }

  #refresh(): void {
    if (this.#deps.clock.monotonicMs() < this.#pausedUntilMs) return;
    const slow = Promise.withResolvers<void>();
    this.#fetched = this.#fetch(slow.resolve);
    this.#fetchedOrSlow = Promise.race([this.#fetched, slow.promise]);
  }

  async #fetch(onSlow: () => void): Promise<boolean> {
    const { clock, files, logger } = this.#deps;
    const url = this.#url;
    this.#pausedUntilMs = Number.POSITIVE_INFINITY;
    try {
      const { createLocalJWKSet } = await import('jose');
      const bytes = await (url.protocol === 'file:'
        ? files.readFile(fileURLToPath(url))
        : this.#download(onSlow));
      this.#keys = createLocalJWKSet(JSON.parse(fileText(bytes)));
      this.#fetchedMs = clock.monotonicMs();
      return true;
    } catch (err) {
      const { issuer, keysMaxAgeMs } = this.#config;
      const keysExpireInMs = Math.max(0, Math.round(keysMaxAgeMs - this.#ageMs));
      logger.warn(
        { err, issuer, host: url.host, keysExpireInMs },
        'the keys of the OpenID provider cannot be read',
      );
      return false;
    } finally {
      this.#pausedUntilMs = clock.monotonicMs() + PAUSE_MS;
    }
  }

  async #download(onSlow: () => void): Promise<Uint8Array> {
    const { files, timers } = this.#deps;
    // The files are read each time, as Kubernetes renews them.
    const read = async (path: string) =>
      path === '' ? undefined : fileText(await files.readFile(path)).trim();
    const [{ nodeHttp }, ca, token] = await Promise.all([
      import('../../base/env/http-request.ts'),
      read(this.#config.caFile),
      read(this.#config.tokenFile),
    ]);
    const late = new AbortController();
    const running = [
      timers.after(PATIENCE_MS, onSlow),
      timers.after(TIMEOUT_MS, () => late.abort(new Error(`no answer in ${TIMEOUT_MS} ms`))),
    ];
    try {
      const { status, body } = await nodeHttp({
        method: 'GET',
        url: this.#url,
        headers: {
          accept: 'application/json, application/jwk-set+json',
          'user-agent': 'varve',
          ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
        },
        ca,
        maxBytes: MAX_BYTES,
        signal: late.signal,
      });
      if (status !== 200) throw new Error(`it answers with status ${status}`);
      return body;
    } finally {
      for (const timer of running) timer.cancel();
    }
  }
}
