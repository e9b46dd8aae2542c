import { type SettingGroup, setting } from '../../base/config/setting.ts';

export interface IssuerConfig {
  readonly jwksUrl: string;
  readonly caFile: string;
  readonly tokenFile: string;
  readonly keysMaxAgeMs: number;
  readonly issuer: string;
  readonly audiences: readonly string[];
  readonly algorithms: readonly string[];
  readonly subjectClaim: string;
  readonly subjectPrefix: string;
  readonly clockSkewSeconds: number;
}

export type SubjectFormat = 'openssl' | 'kafka';

export interface LoginSettings extends IssuerConfig {
  readonly principalRules: string;
  readonly subjectFormat: SubjectFormat;
  readonly issuersFile: string;
}

export interface LoginConfig extends LoginSettings {
  /** The issuers listed in `issuersFile`. */
  readonly moreIssuers?: readonly IssuerConfig[];
}

const ALGORITHMS = 'RS256 RS384 RS512 PS256 PS384 PS512 ES256 ES384 ES512 EdDSA'.split(' ');

type IssuerSettings = SettingGroup<Omit<IssuerConfig, 'subjectPrefix'>>;

/** The part of `loginSettings` that each issuer has for itself. */
export const issuerSettings: IssuerSettings = {
  jwksUrl: setting.text({
    key: 'sasl.oauthbearer.jwks.endpoint.url',
    default: '',
    doc: 'The https: or file: URL of the keys with which the OpenID provider signs tokens. It switches logins with tokens on.',
  }),
  caFile: setting.text({
    key: 'sasl.oauthbearer.jwks.ca.file',
    default: '',
    doc: 'PEM file with the authorities that sign the certificate of the server of the keys. Empty: those that Node trusts.',
  }),
  tokenFile: setting.text({
    key: 'sasl.oauthbearer.jwks.token.file',
    default: '',
    doc: 'File with a bearer token that the node sends when it fetches the keys. The API server of Kubernetes asks for one.',
  }),
  keysMaxAgeMs: setting.ms({
    key: 'sasl.oauthbearer.jwks.max.age.ms',
    default: 86_400_000,
    min: 600_000,
    doc: 'While the provider is away, its keys count for this long after the node has last fetched them.',
  }),
  issuer: setting.text({
    key: 'sasl.oauthbearer.expected.issuer',
    default: '',
    doc: 'The `iss` that a token must have.',
  }),
  audiences: setting.list({
    key: 'sasl.oauthbearer.expected.audience',
    default: [],
    doc: 'A token must have one of these in its `aud`. A token without `aud` must have one as its `client_id`.',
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
    doc: 'The claim that names the user of a token. If the token also has `CLAIM_verified`, such as `email_verified`, that must be true.',
  }),
  clockSkewSeconds: setting.int({
    key: 'sasl.oauthbearer.clock.skew.seconds',
    default: 30,
    max: 3600,
    doc: 'How far the clock of the provider may differ: a token counts this much earlier and longer.',
  }),
};

export const loginSettings: SettingGroup<LoginSettings> = {
  principalRules: setting.text({
    key: 'ssl.principal.mapping.rules',
    default: 'DEFAULT',
    doc: 'Turns the subject of a client certificate into a user name. The first rule that matches counts: RULE:EXPRESSION/REPLACEMENT/, with L or U behind it to change the case, or DEFAULT for the whole subject. Commas separate rules.',
  }),
  subjectFormat: setting.oneOf<SubjectFormat>({
    key: 'ssl.principal.format',
    default: 'openssl',
    values: ['openssl', 'kafka'],
    doc: 'How the subject of a certificate is spelled, before the mapping rules see it. openssl names attributes, as in serialNumber=42. kafka spells it as Kafka does, as in 2.5.4.5=#13023432.',
  }),
  ...issuerSettings,
  subjectPrefix: setting.text({
    key: 'sasl.oauthbearer.principal.prefix',
    default: 'oidc:',
    doc: 'Stands before that name in the principal, as in User:oidc:alice. Without it, whoever is called admin at the provider is admin here.',
  }),
  issuersFile: setting.text({
    key: 'sasl.oauthbearer.issuers.file',
    default: '',
    doc: 'YAML file with more issuers of tokens. Each has its sasl.oauthbearer settings under a name, and its principals begin with User:NAME: and belong to it alone.',
  }),
};
