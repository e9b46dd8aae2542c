import { createHmac } from 'node:crypto';
import type { ClientAuth, Configuration } from 'openid-client';
import { randomId } from '../../../base/env/random-id.ts';
import { Renewable } from '../../../base/env/renewable.ts';
import { unskippedMs } from '../../../base/env/test-time.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import type { ClientEnv } from '../../../client/client-env.ts';
import { LoginError } from '../../../core/login/login.ts';
import type { ConsoleConfig } from '../console-config.ts';
import { Refusal } from '../refusal.ts';

/** The time that a person has at the provider. */
const FLOW_MS = 10 * 60_000;
const DISCOVERY_MS = 10 * 60_000;
/** A provider that has failed is not asked again within this time. */
const PAUSE_MS = 5_000;
const TIMEOUT_SECONDS = 10;

type Config = Pick<ConsoleConfig, 'oidcIssuer' | 'oidcClientId' | 'oidcScopes'>;

export interface OidcDeps {
  readonly env: Pick<ClientEnv, 'clock' | 'random' | 'timers'>;
  readonly logger: Logger;
  /** Empty for a public client. */
  oidcSecret(): Promise<string>;
}

/**
 * The authorization code flow of OpenID Connect. State, nonce and the verifier of PKCE are keyed
 * hashes of a cookie, so strangers who begin logins take no memory.
 */
export class Oidc {
  readonly #config: Config;
  readonly #deps: OidcDeps;
  readonly #key: Uint8Array;
  readonly #secret: Renewable<string>;
  #provider: Promise<Configuration> | undefined;
  #providerUntilMs = 0;

  constructor(config: Config, deps: OidcDeps) {
    this.#config = config;
    this.#deps = deps;
    this.#key = deps.env.random.bytes(32);
    const onFailed = (err: unknown): void =>
      deps.logger.warn(
        { err },
        'the client secret cannot be reloaded; the previous one stays in use',
      );
    this.#secret = new Renewable({ read: () => deps.oidcSecret(), onFailed }, deps.env.timers);
  }

  /** Returns where the browser must go, and the value of the cookie that it must bring back. */
  async begin(redirectUrl: string): Promise<{ url: string; flow: string }> {
    const { clock, random } = this.#deps.env;
    const flow = `${unskippedMs(clock) + FLOW_MS}_${randomId(random)}`;
    const [library, provider] = await Promise.all([import('openid-client'), this.#discovered()]);
    const url = library.buildAuthorizationUrl(provider, {
      redirect_uri: redirectUrl,
      scope: [...new Set(['openid', ...this.#config.oidcScopes])].join(' '),
      state: this.#derive('state', flow),
      nonce: this.#derive('nonce', flow),
      code_challenge: await library.calculatePKCECodeChallenge(this.#derive('verifier', flow)),
      code_challenge_method: 'S256',
    });
    return { url: url.href, flow };
  }

  /**
   * The verified claims of the ID token. Rejects with `LoginError`, or with `Refusal` if the
   * provider is away.
   *
   * @param query what the provider has added to the redirect URL
   */
  async finish(redirectUrl: string, flow: string, query: string): Promise<Record<string, unknown>> {
    const url = new URL(redirectUrl);
    url.search = query;
    const expectedState = this.#derive('state', flow);
    const isInTime = unskippedMs(this.#deps.env.clock) < Number.parseInt(flow, 10);
    if (!isInTime || url.searchParams.get('state') !== expectedState)
      throw new LoginError('this browser has not begun that login, or too long ago; try again');
    if (url.searchParams.has('error')) throw new LoginError('the provider has refused the login');
    const [library, provider] = await Promise.all([import('openid-client'), this.#discovered()]);
    await this.#secret.reload();
    try {
      const tokens = await library.authorizationCodeGrant(provider, url, {
        expectedState,
        expectedNonce: this.#derive('nonce', flow),
        pkceCodeVerifier: this.#derive('verifier', flow),
      });
      return tokens.claims()!;
    } catch (error) {
      // `fetch` and the library throw these errors if the provider does not respond.
      if (error instanceof TypeError || (error as { code?: string }).code === 'OAUTH_TIMEOUT')
        throw this.#away(error);
      throw new LoginError(`the answer of the provider does not count: ${reasonOf(error)}`);
    }
  }

  #derive(purpose: string, flow: string): string {
    return createHmac('sha256', this.#key).update(`${purpose} ${flow}`).digest('base64url');
  }

  #discovered(): Promise<Configuration> {
    const { env } = this.#deps;
    if (this.#provider !== undefined && env.clock.monotonicMs() < this.#providerUntilMs)
      return this.#provider;
    this.#providerUntilMs = env.clock.monotonicMs() + DISCOVERY_MS;
    this.#provider = this.#discover().catch((error: unknown) => {
      this.#providerUntilMs = env.clock.monotonicMs() + PAUSE_MS;
      throw this.#away(error);
    });
    return this.#provider;
  }

  /** The reason may name internal addresses, so only the log gets it. */
  #away(error: unknown): Refusal {
    const reason = reasonOf(error);
    this.#deps.logger.warn({ reason }, 'the console cannot use the OpenID provider');
    return new Refusal(503, 'the node cannot use the OpenID provider; its log says why');
  }

  async #discover(): Promise<Configuration> {
    const { oidcIssuer, oidcClientId } = this.#config;
    const [library, secret] = await Promise.all([import('openid-client'), this.#secret.reload()]);
    const issuer = new URL(oidcIssuer);
    const proof = secret === '' ? library.None() : secretBasic(() => this.#secret.value!);
    const provider = await library.discovery(issuer, oidcClientId, undefined, proof, {
      timeout: TIMEOUT_SECONDS,
      // The settings allow http: only on this machine.
      execute: [
        library.enableNonRepudiationChecks,
        ...(issuer.protocol === 'http:' ? [library.allowInsecureRequests] : []),
      ],
    });
    const told = provider.serverMetadata().issuer;
    if (told === oidcIssuer) return provider;
    throw new Error(`it calls itself ${told}, and console.oidc.issuer must say exactly that`);
  }
}

/**
 * The library's own also encodes `-`, `_` and `.`, which Google does not decode. A provider that
 * decodes reads both forms alike.
 */
const secretBasic =
  (secret: () => string): ClientAuth =>
  (_provider, client, _body, headers) => {
    const pair = [client.client_id, secret()].map(encodeURIComponent).join(':');
    headers.set('authorization', `Basic ${btoa(pair)}`);
  };

/** Only messages and the provider's error code: the other fields of these errors hold tokens. */
function reasonOf(failure: unknown): string {
  const { message, cause, error } = failure as Error & { error?: unknown };
  const code = typeof error === 'string' && /^\w{1,40}$/.test(error) ? [error] : [];
  const isTold = cause instanceof Error && !(cause instanceof SyntaxError);
  return [message, ...(isTold ? [cause.message] : code)].join(': ');
}
