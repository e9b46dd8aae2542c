import { resolve } from 'node:path';
import type { Command } from 'commander';
import { fileText } from '../../base/config/file-text.ts';
import { type GivenSetting, parseSettings } from '../../base/config/parse-settings.ts';
import { SettingError } from '../../base/config/setting.ts';
import { type CollectedSettings, collectSettings } from '../../base/config/sources.ts';
import type { FileSystem } from '../../base/env/ports.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import { topicLogDefaultSettings } from '../../core/log/topic-config.ts';
import type { RunningServer } from '../../server/main.ts';
import { SERVER_VERSION } from '../../server/version.ts';
import type { OptionsOf } from '../arguments/declare.ts';
import { addItem, someText, wholeNumber } from '../arguments/option-values.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { OutputClosedError } from '../output/output.ts';

/** Far more than all settings take, and little to read. */
const MAX_CONFIG_BYTES = 1024 * 1024;

const startCommand = (program: Command) =>
  program
    .command('start')
    .description('run a broker until it is told to stop')
    .requiredOption('--data-dir <DIR>', 'folder of all its data; made if it is not there', someText)
    .option('--grpc <HOST:PORT>', 'where to serve clients (default: 127.0.0.1:9095)')
    .option(
      '--kafka <HOST:PORT>',
      'where to serve Kafka clients; empty for nowhere (default: 127.0.0.1:9092)',
    )
    .option('--http <HOST:PORT>', 'where to serve metrics and health (default: 127.0.0.1:9644)')
    .option('--config <FILE>', 'settings as YAML or JSON (or VARVE_CONFIG)')
    .option('--set <KEY=VALUE>', 'one setting (see: varve config docs); may be repeated', addItem)
    .option('--insecure', 'allow everybody who reaches it to do anything')
    .option('--node-id <N>', 'number of this node (default: 1)', wholeNumber(0))
    .option(
      '--voters <ID@HOST:PORT,...>',
      'nodes that form the cluster, by their peer ports; the same on each',
      // Without a parser, the types take the dots for a list of values.
      String,
    )
    .option('--peer <HOST:PORT>', 'where to serve the other nodes (default: 127.0.0.1:9093)')
    .option('--rack <NAME>', 'rack, zone or host of this node')
    .option(
      '--instance <N>',
      'one of several nodes with the same settings, from 0: adds N to the id and 10 × N to the ports, and uses DIR/instanceN (or VARVE_INSTANCE)',
      wholeNumber(0),
    )
    .option('--json', 'print one line of JSON when ready');

type StartOptions = OptionsOf<typeof startCommand>;

export function addStart(program: Command, context: CommandContext): void {
  startCommand(program).action(async (options) => {
    const { signal } = context;
    let node: Pick<RunningServer, 'renewCertificates'> | undefined;
    // First, as SIGHUP would end the process, and the start may wait for other nodes for long.
    context.onHangup(() => void node?.renewCertificates());
    const onStarting = (starting: typeof node): void => {
      node = starting;
    };
    const { commandLogger } = await import('../output/command-logger.ts');
    const logger = commandLogger(context, 'info', options.json);
    const { given: shared, warnings } = await orBadConfig(readSettings(options, context));
    for (const warning of warnings) logger.warn({ warning }, 'a variable is ignored');
    const { dataDir, given } = await orBadConfig(placeNode(options, shared, context, logger));
    const server = await orBadConfig(
      context.startServer({ dataDir, settings: given, logger, signal, onStarting }),
    );
    node = server;
    try {
      await announce(server, { ...options, dataDir: resolve(dataDir) }, given, context);
      // The signal may have fired while the server started.
      if (!signal.aborted) {
        await new Promise((stop) => signal.addEventListener('abort', stop, { once: true }));
      }
    } finally {
      await server.close();
    }
  });
}

async function readSettings(
  options: StartOptions,
  { variables, env }: CommandContext,
): Promise<CollectedSettings> {
  const { allSettings } = await import('../../server/all-settings.ts');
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

/** The folder and the settings of this node, which may be one of several instances. */
async function placeNode(
  { dataDir, instance: flag }: StartOptions,
  shared: CollectedSettings['given'],
  { variables, env }: CommandContext,
  logger: Logger,
) {
  const { instanceFolder, instanceSettings, refuseFolderOfInstances } = await import(
    '../process/instance.ts'
  );
  const instance = flag ?? instanceOf(variables['VARVE_INSTANCE']);
  if (instance === undefined) {
    await refuseFolderOfInstances(dataDir, env.files);
    return { dataDir, given: shared };
  }
  const given = instanceSettings(shared, instance);
  const folder = await instanceFolder(dataDir, instance, env.files);
  const { hasMemoryLimit } = await import('../../server/process-memory.ts');
  if (!(await hasMemoryLimit())) {
    logger.warn(
      { instance },
      'this instance has no memory limit, so it plans with the memory of the whole machine; give each instance its own limit, such as MemoryMax of systemd',
    );
  }
  return { dataDir: folder, given };
}

function instanceOf(variable: string | undefined): number | undefined {
  try {
    return variable ? wholeNumber(0)(variable) : undefined;
  } catch (error) {
    const message = `VARVE_INSTANCE is ${JSON.stringify(variable)}: ${(error as Error).message}`;
    throw new CommandError(ExitCode.badConfig, message, { cause: error });
  }
}

async function readConfigFile(path: string, files: FileSystem): Promise<string> {
  try {
    const bytes = (await files.stat(path))?.size ?? 0;
    if (bytes > MAX_CONFIG_BYTES) {
      throw new Error(`${path} has ${bytes} bytes, settings have ${MAX_CONFIG_BYTES} at most`);
    }
    return fileText(await files.readFile(path));
  } catch (error) {
    throw new CommandError(ExitCode.badConfig, (error as Error).message, { cause: error });
  }
}

/** The settings that have an option of their own. */
function ownOptions(options: StartOptions) {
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
    httpApiUrl,
    clusterId,
    nodeId,
  }: RunningServer,
  { dataDir, json }: StartOptions,
  settings: CollectedSettings['given'],
  { output }: CommandContext,
): Promise<void> {
  const { durability } = parseSettings(topicLogDefaultSettings, settings);
  const text = json
    ? `${JSON.stringify({ event: 'ready', grpc, kafka, http, dataDir, clusterId, nodeId, console: consoleUrl, httpApi: httpApiUrl || undefined })}\n`
    : [
        `varve ${SERVER_VERSION} is ready: node ${nodeId} of cluster ${clusterId}`,
        `  gRPC        ${grpc}`,
        `  Kafka       ${kafka.length === 0 ? 'none' : kafka.join(', ')}`,
        `  HTTP        ${http === '' ? 'none' : `http://${http}/metrics`}`,
        ...(httpApiUrl ? [`  HTTP API    ${httpApiUrl}`] : []),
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
