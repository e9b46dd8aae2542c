import { StoreError } from './store.ts';

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
}

export interface CredentialSource {
  /** Renews them in time. @throws StoreError if another attempt is of no use */
  get(): Promise<Credentials>;
  /** Makes `get` fetch new ones. Missing for fixed keys. */
  forget?(): void;
}

const PACKAGE = '@aws-sdk/credential-provider-node';
const SOURCES = [
  'AWS_WEB_IDENTITY_TOKEN_FILE',
  'AWS_CONTAINER_CREDENTIALS_FULL_URI',
  'AWS_CONTAINER_CREDENTIALS_RELATIVE_URI',
  'AWS_PROFILE',
];

/**
 * The keys in the variables, or else Amazon's provider if a variable names a source for it. So a
 * process whose keys were forgotten does not act with the role of the machine that it runs on.
 */
export function credentialSource(
  location: string,
  region: string,
  variable: (name: string) => string | undefined,
): CredentialSource {
  const accessKeyId = variable('AWS_ACCESS_KEY_ID');
  const secretAccessKey = variable('AWS_SECRET_ACCESS_KEY');
  const sessionToken = variable('AWS_SESSION_TOKEN');
  if (accessKeyId !== undefined && secretAccessKey !== undefined)
    return { get: async () => ({ accessKeyId, secretAccessKey, sessionToken }) };
  const needsKeys = `${location} needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`;
  if (accessKeyId !== undefined || secretAccessKey !== undefined)
    throw new StoreError(`${needsKeys}, and only one is set`);
  if (!SOURCES.some(variable) && variable('AWS_EC2_METADATA_DISABLED') !== 'false')
    throw new StoreError(
      `${needsKeys}, AWS_PROFILE, the role of a pod, or AWS_EC2_METADATA_DISABLED=false for the role of this instance`,
    );
  let provider: Promise<() => Promise<Credentials>> | undefined;
  return {
    async get() {
      provider ??= loadProvider(location, region);
      return await (await provider)();
    },
    forget() {
      provider = undefined;
    },
  };
}

async function loadProvider(location: string, region: string): Promise<() => Promise<Credentials>> {
  const library = await import('@aws-sdk/credential-provider-node').catch((cause: unknown) => {
    throw new StoreError(
      `a role or profile for ${location} needs Amazon's provider; run "npm install ${PACKAGE}" where varve is installed`,
      { cause },
    );
  });
  return library.defaultProvider({ parentClientConfig: { region } });
}
