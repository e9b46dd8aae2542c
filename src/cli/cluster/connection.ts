import { printable } from '../../base/model/printable.ts';
import { MOVING_KEYS_WARNING } from '../../client/admin/lagging-groups.ts';
import type { Client, ClientTls } from '../../client/main.ts';
import { LEADERLESS_WARNING, warningLogger } from '../../client/warnings.ts';
import { brokerList } from '../arguments/option-values.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { openCredentialFile } from './credential-file.ts';
import { readCredentials } from './credentials.ts';

/** The options of every command that talks to a broker. */
export interface ConnectionOptions {
  readonly brokers?: readonly string[];
  readonly loadBalanced?: boolean;
  readonly credentials?: string;
  readonly tls?: boolean;
  readonly tlsCa?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
}

export const DEFAULT_BROKERS = '127.0.0.1:9095';
/** The variable that gives the brokers when no option does. */
export const BROKERS_VARIABLE = 'VARVE_BROKERS';

export const brokersOf = (options: ConnectionOptions, context: CommandContext): readonly string[] =>
  options.brokers ?? brokersOfVariable(context.variables[BROKERS_VARIABLE]);

/** Connects, runs the work, and always closes the connection. */
export async function withClient(
  context: CommandContext,
  options: ConnectionOptions,
  work: (client: Client) => Promise<void>,
): Promise<void> {
  const brokers = brokersOf(options, context);
  const loadTls = await readTlsFiles(options, context);
  const login = await readCredentials(options.credentials, context);
  const client = await context.connect({
    brokers,
    signal: context.signal,
    logger: warningLogger((line) => {
      // The commands that read have named those partitions already (`tellOffline`), and a plan its
      // lagging groups.
      if (![LEADERLESS_WARNING, MOVING_KEYS_WARNING].some((told) => line.startsWith(told)))
        context.errors.tell(`warning: ${printable(line)}\n`);
    }),
    ...((options.loadBalanced ?? isLoadBalanced(context)) ? { loadBalanced: true } : {}),
    ...(loadTls && { loadTls }),
    ...login,
  });
  try {
    await work(client);
  } finally {
    await client.close();
  }
}

function isLoadBalanced({ variables }: CommandContext): boolean {
  const text = variables['VARVE_LOAD_BALANCED'] || 'false';
  if (text === 'true' || text === 'false') return text === 'true';
  throw new CommandError(
    ExitCode.usage,
    `VARVE_LOAD_BALANCED must be true or false, not ${JSON.stringify(text)}`,
  );
}

function brokersOfVariable(text: string | undefined): readonly string[] {
  try {
    return brokerList(text === undefined || text === '' ? DEFAULT_BROKERS : text);
  } catch (error) {
    throw new CommandError(ExitCode.usage, `${BROKERS_VARIABLE}: ${(error as Error).message}`);
  }
}

async function readTlsFiles(
  options: ConnectionOptions,
  { variables, env: { files } }: CommandContext,
): Promise<(() => Promise<ClientTls>) | undefined> {
  const {
    tls = variables['VARVE_TLS'] === 'true',
    tlsCa = variables['VARVE_TLS_CA'] || undefined,
    tlsCert = variables['VARVE_TLS_CERT'] || undefined,
    tlsKey = variables['VARVE_TLS_KEY'] || undefined,
  } = options;
  if ((tlsCert === undefined) !== (tlsKey === undefined)) {
    throw new CommandError(ExitCode.usage, '--tls-cert and --tls-key go together, give both');
  }
  if (!tls && tlsCa === undefined && tlsCert === undefined) return undefined;
  const [ca, cert, key] = await Promise.all(
    [tlsCa, tlsCert, tlsKey].map((path) =>
      path === undefined ? undefined : openCredentialFile(path, files),
    ),
  );
  return async () => ({
    ...(ca && { ca: Buffer.from(await ca()) }),
    ...(cert && { cert: Buffer.from(await cert()) }),
    ...(key && { key: Buffer.from(await key()) }),
  });
}
