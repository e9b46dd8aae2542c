import type { Profile } from './s3-profile.ts';
import { StoreError } from './store.ts';

type Variable = (name: string) => string | undefined;

export interface Address {
  /** Of the bucket, with a `/` at its end. */
  readonly url: string;
  readonly region: string;
}

const STYLES = ['auto', 'path', 'virtual'];
/** With these, Amazon's tools choose another of Amazon's hosts. */
const OTHER_HOSTS = [
  'use_fips_endpoint',
  'use_dualstack_endpoint',
  's3/use_dualstack_endpoint',
  's3/use_accelerate_endpoint',
];
/** With this, they go to Amazon although the profile has an endpoint. */
const NO_ENDPOINT = 'ignore_configured_endpoint_urls';
/** As `URL` spells them. */
const IP_ADDRESS = /^(\[.*|[\d.]+)$/;
const REMEDY = 'turn it off, or give the URL that you want in AWS_ENDPOINT_URL_S3';

const isOn = (value: string | undefined): boolean => value?.toLowerCase() === 'true';
/** Only settings that are not nested have one. */
const variableOf = (setting: string): string => `AWS_${setting.toUpperCase()}`;
const endpointIn = (variable: Variable): string | undefined =>
  variable('AWS_ENDPOINT_URL_S3') ?? variable('AWS_ENDPOINT_URL');

/** Where a bucket is. The variables win over the profile. */
export function locate(bucket: string, variable: Variable, profile: Profile): Address {
  const region =
    variable('AWS_REGION') ?? variable('AWS_DEFAULT_REGION') ?? profile('region') ?? 'us-east-1';
  const endpoint = endpointIn(variable) ?? profile('endpoint_url');
  const style = profile('s3/addressing_style') ?? 'auto';
  if (endpoint !== undefined && !(/^https?:\/\//.test(endpoint) && URL.canParse(endpoint)))
    throw new StoreError(
      `${endpoint === profile('endpoint_url') ? 'endpoint_url of AWS_PROFILE' : 'AWS_ENDPOINT_URL'} must begin with https:// or http://, not ${endpoint}`,
    );
  if (endpoint === undefined && !/^[a-z0-9-]+$/.test(region))
    throw new StoreError(
      `${region === profile('region') ? 'region of AWS_PROFILE' : 'AWS_REGION'} must be a name such as eu-west-1, not ${region}`,
    );
  if (!STYLES.includes(style))
    throw new StoreError(
      `addressing_style of AWS_PROFILE must be auto, path or virtual, not ${style}`,
    );
  if (endpointIn(variable) === undefined) refuseUnsupported(variable, profile);
  const server = endpoint?.replace(/\/+$/, '') ?? `https://s3.${region}.${domainOf(region)}`;
  const wantsHost = style === 'virtual' || (style === 'auto' && endpoint === undefined);
  const url =
    wantsHost && fitsHost(bucket, new URL(server))
      ? `${server.replace('://', `://${bucket}.`)}/`
      : `${server}/${bucket}/`;
  return { url, region };
}

/** Data must not go to another host than the one that the profile asks for. */
function refuseUnsupported(variable: Variable, profile: Profile): void {
  const setting = (profile('endpoint_url') === undefined ? OTHER_HOSTS : [NO_ENDPOINT]).find(
    (each) => isOn(profile(each)) && isOn(variable(variableOf(each)) ?? 'true'),
  );
  if (setting !== undefined)
    throw new StoreError(`${setting.replace('/', '.')} of AWS_PROFILE is not supported; ${REMEDY}`);
}

/** A platform may set these variables for all programs, so they do not keep a node from starting. */
export function warnOfIgnored(variable: Variable, warn?: (text: string) => void): void {
  if (endpointIn(variable) !== undefined) return;
  for (const name of [...OTHER_HOSTS, NO_ENDPOINT].map(variableOf))
    if (isOn(variable(name))) warn?.(`${name} has no effect on S3; ${REMEDY}`);
}

function domainOf(region: string): string {
  if (region.startsWith('cn-')) return 'amazonaws.com.cn';
  return region.startsWith('eusc-') ? 'amazonaws.eu' : 'amazonaws.com';
}

/** A host name has no `_` or capitals, and a wildcard certificate does not cover a dot. */
const fitsHost = (bucket: string, { protocol, hostname }: URL): boolean =>
  !/[_A-Z]/.test(bucket) &&
  !(protocol === 'https:' && bucket.includes('.')) &&
  !IP_ADDRESS.test(hostname);
