import { SettingError, type SettingGroup, setting } from '../../base/config/setting.ts';
import { isPrivateUrl } from '../../base/model/hosts.ts';
import type { LoginConfig } from '../../core/login/login-config.ts';

export interface ConsoleConfig {
  readonly enable: 'auto' | 'true' | 'false';
  readonly isReadOnly: boolean;
  readonly allowedHosts: readonly string[];
  readonly trustedProxies: readonly string[];
  readonly loginIdleMs: number;
  readonly loginLifetimeMs: number;
  readonly sessionsMax: number;
  readonly oidcIssuer: string;
  readonly oidcClientId: string;
  readonly oidcSecretFile: string;
  readonly oidcRedirectUrl: string;
  readonly oidcScopes: readonly string[];
}

export const consoleSettings: SettingGroup<ConsoleConfig> = {
  enable: setting.oneOf({
    key: 'console.enable',
    default: 'auto',
    values: ['auto', 'true', 'false'],
    doc: 'Serves the web console on the HTTP listener. `auto`: if that has TLS or trusted proxies, or if it listens on loopback and the gRPC listener asks for no logins or client certificates. Without TLS the console answers other machines only with `insecure`.',
  }),
  isReadOnly: setting.boolean({
    key: 'console.read.only',
    default: false,
    doc: 'The console shows everything, messages too, and refuses all changes.',
  }),
  allowedHosts: setting.list({
    key: 'console.allowed.hosts',
    default: [],
    doc: 'Host names, without ports, under which browsers may open the console. `localhost` and IP addresses are always allowed.',
  }),
  trustedProxies: setting.list({
    key: 'console.trusted.proxies',
    default: [],
    doc: 'IP addresses or ranges, such as 10.0.0.0/8, of the proxies that end TLS in front of the console. Their X-Forwarded-For and X-Forwarded-Proto count, and the console always needs a login.',
  }),
  loginIdleMs: setting.ms({
    key: 'console.login.idle.ms',
    default: 1_800_000,
    min: 1_000,
    doc: 'A login to the console ends when no page of it has been visible for this long.',
  }),
  loginLifetimeMs: setting.ms({
    key: 'console.login.lifetime.ms',
    default: 43_200_000,
    min: 1_000,
    doc: 'A login to the console ends after this time, however much it is used.',
  }),
  sessionsMax: setting.int({
    key: 'console.max.sessions',
    default: 32,
    min: 1,
    max: 1_000,
    doc: 'For how many browsers the console samples the cluster and keeps previews. A further one takes the place of another, which stays logged in.',
  }),
  oidcIssuer: setting.text({
    key: 'console.oidc.issuer',
    default: '',
    doc: 'The https: URL of an OpenID provider, exactly as in the `iss` of its tokens. It switches logins to the console with OpenID Connect on.',
  }),
  oidcClientId: setting.text({
    key: 'console.oidc.client.id',
    default: '',
    doc: 'The id under which the provider knows the console.',
  }),
  oidcSecretFile: setting.text({
    key: 'console.oidc.client.secret.file',
    default: '',
    doc: 'File with the secret of that client. Empty: it is a public client.',
  }),
  oidcRedirectUrl: setting.text({
    key: 'console.oidc.redirect.url',
    default: '',
    doc: "The URL of the console's page, to which the provider sends the browser back. Empty: https://HOST:PORT/ as the browser has opened it.",
  }),
  oidcScopes: setting.list({
    key: 'console.oidc.scopes',
    default: ['openid'],
    doc: 'The scopes that the console asks for. They must put the claim of `sasl.oauthbearer.sub.claim.name` into the ID token.',
  }),
};

/** The issuers of the tokens that the other listeners take. */
export type TokenIssuers = Pick<LoginConfig, 'issuer' | 'moreIssuers'>;

/** @throws SettingError */
export function checkOidc(config: ConsoleConfig, tokens: TokenIssuers): void {
  const { oidcIssuer, oidcClientId, oidcSecretFile, oidcRedirectUrl } = config;
  const keys = consoleSettings;
  if (oidcIssuer + oidcClientId + oidcSecretFile + oidcRedirectUrl === '') return;
  checkUrl(keys.oidcIssuer.key, oidcIssuer);
  if (oidcRedirectUrl !== '') checkUrl(keys.oidcRedirectUrl.key, oidcRedirectUrl);
  if (oidcClientId === '')
    throw new SettingError(keys.oidcClientId.key, 'OpenID Connect needs the id of the client');
  if (tokens.moreIssuers?.some(({ issuer }) => issuer === oidcIssuer)) return;
  if (tokens.issuer !== '' && tokens.issuer !== oidcIssuer)
    throw new SettingError(
      keys.oidcIssuer.key,
      `must be ${tokens.issuer}, as sasl.oauthbearer.expected.issuer is, or stand in sasl.oauthbearer.issuers.file; people of two providers would share their names`,
    );
}

function checkUrl(key: string, text: string): void {
  const url = URL.parse(text);
  if (url !== null && isPrivateUrl(url) && url.href === url.origin + url.pathname) return;
  throw new SettingError(
    key,
    'must be an https: URL, or http: on this machine, without user, query or fragment',
  );
}
