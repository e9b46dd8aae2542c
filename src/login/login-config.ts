import { type SettingGroup, setting } from '../config/setting.ts';

export interface LoginConfig {
  readonly principalRules: string;
  readonly jwksUrl: string;
  readonly issuer: string;
  readonly audiences: readonly string[];
  readonly algorithms: readonly string[];
  readonly subjectClaim: string;
  readonly subjectPrefix: string;
  readonly clockSkewSeconds: number;
}

const ALGORITHMS = 'RS256 RS384 RS512 PS256 PS384 PS512 ES256 ES384 ES512 EdDSA'.split(' ');

export const loginSettings: SettingGroup<LoginConfig> = {
  principalRules: setting.text({
    key: 'ssl.principal.mapping.rules',
    default: 'DEFAULT',
    doc: 'Turns the subject of a client certificate into a user name. The first rule that matches counts: RULE:EXPRESSION/REPLACEMENT/, with L or U behind it to change the case, or DEFAULT for the whole subject. Commas separate rules.',
  }),
  jwksUrl: setting.text({
    key: 'sasl.oauthbearer.jwks.endpoint.url',
    default: '',
    doc: 'The https: or file: URL of the keys with which the OpenID provider signs tokens. It switches logins with tokens on.',
  }),
  issuer: setting.text({
    key: 'sasl.oauthbearer.expected.issuer',
    default: '',
    doc: 'The `iss` that a token must have.',
  }),
  audiences: setting.list({
    key: 'sasl.oauthbearer.expected.audience',
    default: [],
    doc: 'A token must have one of these in its `aud`.',
  }),
  algorithms: setting.list({
    key: 'sasl.oauthbearer.algorithms',
    default: ['RS256', 'PS256', 'ES256', 'EdDSA'],
    values: ALGORITHMS,
    min: 1,
    doc: 'The algorithms with which a token may be signed.',
  }),
  subjectClaim: setting.text({
    key: 'sasl.oauthbearer.sub.claim.name',
    default: 'sub',
    min: 1,
    doc: 'The claim that names the user of a token.',
  }),
  subjectPrefix: setting.text({
    key: 'sasl.oauthbearer.principal.prefix',
    default: 'oidc:',
    doc: 'Stands before that name in the principal, as in User:oidc:alice. Without it, whoever is called admin at the provider is admin here.',
  }),
  clockSkewSeconds: setting.int({
    key: 'sasl.oauthbearer.clock.skew.seconds',
    default: 30,
    max: 3600,
    doc: 'How far the clock of the provider may differ: a token counts this much earlier and longer.',
  }),
};
