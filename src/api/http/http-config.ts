import { type SettingGroup, setting } from '../../base/config/setting.ts';

/** Where the HTTP API is served. Its limits and certificates are those of the gRPC API. */
export interface HttpApiConfig {
  readonly listener: string;
  readonly allowedHosts: readonly string[];
  readonly trustedProxies: readonly string[];
}

export const httpApiSettings: SettingGroup<HttpApiConfig> = {
  listener: setting.text({
    key: 'http.api.listener',
    default: '',
    doc: 'HOST:PORT where programs send and read records as JSON over HTTP; empty for none. It has the certificates, logins and limits of the gRPC listener.',
  }),
  allowedHosts: setting.list({
    key: 'http.api.allowed.hosts',
    default: [],
    doc: 'Host names, without ports, under which the HTTP API serves pages of the same origin, and GET requests that have neither TLS nor a login. `localhost` and IP addresses are always allowed.',
  }),
  trustedProxies: setting.list({
    key: 'http.api.trusted.proxies',
    default: [],
    doc: 'IP addresses or ranges, such as 10.0.0.0/8, of the proxies in front of the HTTP API. Their X-Forwarded-For and X-Forwarded-Proto count.',
  }),
};
