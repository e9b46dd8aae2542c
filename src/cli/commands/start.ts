import { resolve } from 'node:path';
import { type GivenSetting, parseSettings } from '../../config/parse-settings.ts';
import { SettingError } from '../../config/setting.ts';
import { type CollectedSettings, collectSettings } from '../../config/sources.ts';
import type { FileSystem } from '../../env/ports.ts';
import { topicLogDefaultSettings } from '../../log/topic-config.ts';
import { allSettings } from '../../server/all-settings.ts';
import type { RunningServer } from '../../server/main.ts';
import { SERVER_VERSION } from '../../server/version.ts';
import type { CommandContext } from '../command-context.ts';
import { commandLogger } from '../command-logger.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { OutputClosedError } from '../output.ts';

export interface StartCommandOptions {
  readonly dataDir: string;
  readonly grpc?: string;
  readonly kafka?: string;
  readonly http?: string;
  readonly config?: string;
  readonly set?: readonly string[];
  readonly insecure?: boolean;
  readonly nodeId?: number;
  readonly voters?: string;
  readonly peer?: string;
  readonly rack?: string;
  readonly json?: boolean;
}

/** `varve start`: runs a broker until the context's signal aborts, then shuts down gracefully. */
export async function start(options: StartCommandOptions, context: CommandContext): Promise<void> {
  const { signal } = context;
  const logger = commandLogger(context, 'info', options.json);
  const { given, warnings } = await orBadConfig(readSettings(options, context));
  for (const warning of warnings) logger.warn({ warning }, 'a variable is ignored');
  const { dataDir } = options;
  const server = await orBadConfig(
    context.startServer({ dataDir, settings: given, logger, signal }),
  );
  context.onHangup(() => void server.renewCertificates());
  try {
    await announce(server, { ...options, dataDir: resolve(dataDir) }, given, context);
    // The signal may have fired while the server started.
    if (!signal.aborted) {
      await new Promise((stop) => signal.addEventListener('abort', stop, { once: true }));
    }
  } finally {
    await server.close();
  }
}

async function readSettings(
  options: StartCommandOptions,
  { variables, env }: CommandContext,
): Promise<CollectedSettings> {
  const path = options.config ?? variables['VARVE_CONFIG'];
  const collected = await collectSettings(
    {
      ...(path ? { file: { path, text: await readConfigFile(path, env.files) } } : {}),
      variables,
      flags: options.set ?? [],
    },
    Object.values(allSettings),
  );
  return { ...collected, given: new Map([...collected.given, ...ownOptions(options)]) };
}

/** Far more than all settings take, and little to read. */
const MAX_CONFIG_BYTES = 1024 * 1024;

async function readConfigFile(path: string, files: FileSystem): Promise<string> {
  try {
    const bytes = (await files.stat(path))?.size ?? 0;
    if (bytes > MAX_CONFIG_BYTES) {
      throw new Error(`${path} has ${bytes} bytes, settings have ${MAX_CONFIG_BYTES} at most`);
    }
    return decode(path, await files.readFile(path));
  } catch (error) {
    throw new CommandError(ExitCode.badConfig, (error as Error).message, { cause: error });
  }
}

/** Editors and shells on Windows write UTF-16 with a byte order mark. */
function decode(path: string, bytes: Uint8Array): string {
  const [first, second] = bytes;
  const isLittle = first === 0xff && second === 0xfe;
  const encoding = isLittle ? 'utf-16le' : first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8';
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (error) {
    throw new Error(`${path} is neither UTF-8 nor UTF-16; save it as UTF-8`, { cause: error });
  }
}

/** The settings that have an option of their own. */
function ownOptions(options: StartCommandOptions) {
  const { grpc, kafka, http, insecure, nodeId, voters, peer, rack } = options;
  const given: [key: string, value: GivenSetting][] = [];
  const add = (key: string, text: string | undefined, origin: string): void => {
    if (text !== undefined) given.push([key, { text, origin }]);
  };
  add('grpc.listener', grpc, '--grpc');
  add('kafka.listeners', kafka, '--kafka');
  add('http.listener', http, '--http');
  add('insecure', insecure?.toString(), '--insecure');
  add('node.id', nodeId?.toString(), '--node-id');
  add('controller.quorum.voters', voters, '--voters');
  add('peer.listener', peer, '--peer');
  add('broker.rack', rack, '--rack');
  return given;
}

/** A mistake in the settings gets the exit code for which supervisors do not restart. */
async function orBadConfig<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof SettingError)) throw error;
    throw new CommandError(ExitCode.badConfig, error.message, { cause: error });
  }
}

async function announce(
  {
    grpcAddress: grpc,
    kafkaAddresses: kafka,
    httpAddress: http,
    consoleUrl,
    clusterId,
    nodeId,
  }: RunningServer,
  { dataDir, json }: StartCommandOptions,
  settings: CollectedSettings['given'],
  { output }: CommandContext,
): Promise<void> {
  const { durability } = parseSettings(topicLogDefaultSettings, settings);
  const text = json
    ? `${JSON.stringify({ event: 'ready', grpc, kafka, http, dataDir, clusterId, nodeId, console: consoleUrl })}\n`
    : [
        `varve ${SERVER_VERSION} is ready: node ${nodeId} of cluster ${clusterId}`,
        `  gRPC        ${grpc}`,
        `  Kafka       ${kafka.length === 0 ? 'none' : kafka.join(', ')}`,
        `  HTTP        ${http === '' ? 'none' : `http://${http}/metrics`}`,
        `  console     ${consoleUrl || 'off'}`,
        `  data        ${dataDir}`,
        `  durability  ${durability}: ${durabilityMeaning[durability]}`,
        '',
      ].join('\n');
  try {
    await output.write(text);
  } catch (error) {
    // The broker keeps serving if its standard output is closed.
    if (!(error instanceof OutputClosedError)) throw error;
  }
}

const durabilityMeaning = {
  durable: 'a record is on the disk before it is acknowledged',
  replicated: 'a record is acknowledged from memory, and a power cut may lose it',
} as const;
