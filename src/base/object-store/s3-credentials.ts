import type { Timers } from '../env/ports.ts';
import { Renewable } from '../env/renewable.ts';
import { StoreError } from './store.ts';

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
}

export interface CredentialSource {
  /** Renews them in time. @throws StoreError if another attempt is of no use */
  get(): Promise<Credentials>;
  /** Reads their source again. Missing for fixed keys. */
  reload?(): Promise<unknown>;
}

/** Amazon's provider. It renews only credentials that expire. `$source` says where they are from. */
type Provider = () => Promise<Credentials & { expiration?: Date; $source?: object }>;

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
  region: () => Promise<string>,
  variable: (name: string) => string | undefined,
  { timers, warn }: { readonly timers: Timers; readonly warn?: (text: string) => void },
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
  const source = new Renewable<{ provider: Provider; isOfProfile: boolean }>(
    {
      async read(previous) {
        const provider = await loadProvider(location, await region());
        const isOfProfile = Object.keys((await provider()).$source ?? {}).some((name) =>
          name.startsWith('CREDENTIALS_PROFILE'),
        );
        // For a half-written file, the provider falls back to the role of the pod or machine.
        if (previous?.isOfProfile && !isOfProfile) throw new Error('the profile has no keys');
        return { provider, isOfProfile };
      },
      onFailed: (error) =>
        warn?.(
          `the credentials for ${location} cannot be reloaded, so the previous ones stay in use: ${Object(error).message}`,
        ),
    },
    timers,
  );
  return {
    async get() {
      const credentials = await (source.value ?? (await source.reload())).provider();
      if (credentials.expiration === undefined) source.reloadIfOld();
      return credentials;
    },
    reload: () => source.reload(),
  };
}

async function loadProvider(location: string, region: string): Promise<Provider> {
  const library = await import('@aws-sdk/credential-provider-node').catch((cause: unknown) => {
    throw new StoreError(
      `a role or profile for ${location} needs Amazon's provider; run "npm install ${PACKAGE}" where varve is installed`,
      { cause },
    );
  });
  // Without `ignoreCache`, a process reads the files of profiles only once.
  return library.defaultProvider({ ignoreCache: true, parentClientConfig: { region } });
}
