import { join, resolve } from 'node:path';
import type { Command } from 'commander';
import { VarveError } from '../../client/errors.ts';
import { IDENTITY_FILE } from '../../core/log/format/file-names.ts';
import type { OptionsOf } from '../arguments/declare.ts';
import { addItem, someText, wholeNumber } from '../arguments/option-values.ts';
import { DEFAULT_BROKERS, withClient } from '../cluster/connection.ts';
import type { CommandContext, NodeProcess } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { MAX_PORT, PORT_STEP, portsOf, withPortsRaised } from '../process/port-steps.ts';

/**
 * The listeners of node 1 if the settings say nothing else; those of the next node have ports ten
 * higher.
 */
const LISTENERS = {
  kafka: { key: 'kafka.listeners', address: '127.0.0.1:9092' },
  peer: { key: 'peer.listener', address: '127.0.0.1:9093' },
  grpc: { key: 'grpc.listener', address: '127.0.0.1:9095' },
  http: { key: 'http.listener', address: '127.0.0.1:9644' },
  httpApi: { key: 'http.api.listener', address: '127.0.0.1:9096' },
} as const;

const GRPC_PORT = portsOf(LISTENERS.grpc.address)[0]!;

const localCommand = (program: Command) =>
  program
    .command('local')
    .description('run a cluster on this machine until it is told to stop, for trying it out')
    .option('--nodes <N>', 'number of nodes', wholeNumber(1, 9), 3)
    .option(
      '--port <PORT>',
      'the gRPC port of node 1; all other ports move with it',
      wholeNumber(1_024, MAX_PORT),
      GRPC_PORT,
    )
    .option('--data-dir <DIR>', 'folder of all their data', someText, 'varve-data')
    .option('--config <FILE>', 'settings for every node, as YAML or JSON')
    .option(
      '--set <KEY=VALUE>',
      'a setting for every node; ports apply to node 1 and rise by 10 per node; may be repeated',
      addItem,
    );

type LocalOptions = OptionsOf<typeof localCommand>;

export function addLocal(program: Command, context: CommandContext): void {
  // Each node is a process of its own with its own folder, so that one can be killed and started
  // again.
  localCommand(program).action(async (options) => {
    const { output, errors, signal } = context;
    const nodes = await planNodes(options, context);
    const running = new Map<number, NodeProcess>();
    let isStopping = false;
    const stop = (): void => {
      isStopping = true;
      for (const node of running.values()) node.stop();
    };
    const count = nodes.length === 1 ? 'a node' : `${nodes.length} nodes`;
    errors.tell(`starting ${count} with data in ${options.dataDir}\n`);
    try {
      for (const node of nodes) {
        const args = startArguments(node, nodes, options);
        running.set(node.id, await context.spawnNode(args, node.logFile));
      }
      const processes = [...running.values()];
      for (const [id, { ended }] of running) {
        void ended.then((how) => {
          running.delete(id);
          if (isStopping) return;
          errors.tell(`node ${id} has ended with ${how}; its log is ${nodes[id - 1]!.logFile}\n`);
        });
      }
      signal.addEventListener('abort', stop, { once: true });
      context.onHangup(stop);
      // The signal may have fired already.
      if (signal.aborted) stop();
      // Fail as soon as one node does not start, as the others may wait for it forever.
      await Promise.all(
        processes.map(async (process, at) => {
          if ((await process.ready) || signal.aborted) return;
          const reason = await reasonOf(process);
          throw new CommandError(
            ExitCode.failure,
            `node ${nodes[at]!.id} did not start: ${reason}`,
          );
        }),
      );
      if (signal.aborted) return;
      const { needsLogin } = await upgrade(nodes, context);
      await output.write(summary(nodes, resolve(options.dataDir), needsLogin, processes[0]!));
      await Promise.all(processes.map(({ ended }) => ended));
    } finally {
      stop();
      await Promise.all(Array.from(running.values(), ({ ended }) => ended));
    }
  });
}

interface LocalNode {
  readonly id: number;
  readonly dataDir: string;
  readonly logFile: string;
  readonly addresses: Readonly<Record<keyof typeof LISTENERS, string>>;
}

/** Why a node has ended. A killed node could not log the reason, so its last line is unrelated. */
async function reasonOf({ ended, lastLine }: NodeProcess): Promise<string> {
  const how = await ended;
  return typeof how === 'string' ? `killed by ${how}` : (await lastLine()).replace(/^varve: /, '');
}

/**
 * Upgrades a cluster of an older version automatically. Replication factors do not change. The call
 * also shows whether clients need a login.
 */
async function upgrade(
  nodes: readonly LocalNode[],
  context: CommandContext,
): Promise<{ readonly needsLogin: boolean }> {
  const { errors, signal } = context;
  let needsLogin = false;
  const brokers = nodes.map(({ addresses }) => addresses.grpc);
  try {
    await withClient(context, { brokers }, async (client) => {
      needsLogin = (await client.admin().describeCaller({ signal })).mode === 'enforce';
      const upgraded = await client.admin().upgradeCluster({ signal });
      const { previousVersion: from, metadataVersion: to } = upgraded;
      if (from < to)
        errors.tell(`the cluster is upgraded from metadata version ${from} to ${to}\n`);
    });
  } catch (error) {
    needsLogin ||= VarveError.is(error) && error.code === 'SASL_AUTHENTICATION_FAILED';
    const reason = error instanceof Error ? error.message : String(error);
    if (!signal.aborted)
      errors.tell(`it is not known whether the cluster needs "varve cluster upgrade": ${reason}\n`);
  }
  return { needsLogin };
}

async function planNodes(
  { nodes: count, port, dataDir, set = [] }: LocalOptions,
  { env }: CommandContext,
): Promise<LocalNode[]> {
  const isLone = (await env.files.stat(join(dataDir, IDENTITY_FILE))) !== undefined;
  if (isLone && count > 1) {
    throw new CommandError(
      ExitCode.badConfig,
      `${dataDir} holds the data of a single node: pass --nodes 1 to reuse it, or give another --data-dir`,
    );
  }
  const first = join(dataDir, 'node-1');
  if (count === 1 && (await env.files.stat(join(first, IDENTITY_FILE))) !== undefined) {
    throw new CommandError(
      ExitCode.badConfig,
      `${dataDir} holds the data of several nodes: omit --nodes to reuse it, or give another --data-dir`,
    );
  }
  // With a custom gRPC port, the HTTP API gets a free port, so that two local clusters do not
  // collide.
  const isMoved =
    port === GRPC_PORT && set.some((item) => item.startsWith(`${LISTENERS.grpc.key}=`));
  return Array.from({ length: count }, (_, at) => {
    const address = (kind: keyof typeof LISTENERS): string => {
      const { key, address: usual } = LISTENERS[kind];
      const given = set.findLast((item) => item.startsWith(`${key}=`))?.slice(key.length + 1);
      if (kind === 'httpApi' && isMoved && given === undefined) return '127.0.0.1:0';
      const moved = given ?? withPortsRaised(usual, port - GRPC_PORT);
      const raised = withPortsRaised(moved, PORT_STEP * at);
      const highest = Math.max(...portsOf(raised));
      if (highest <= MAX_PORT) return raised;
      throw new CommandError(
        ExitCode.badConfig,
        `node ${at + 1} would need port ${highest} for ${key}, which is above ${MAX_PORT}; give a lower ${given === undefined ? '--port' : 'port'}`,
      );
    };
    return {
      id: at + 1,
      dataDir: count === 1 ? dataDir : join(dataDir, `node-${at + 1}`),
      logFile: join(dataDir, `node-${at + 1}.log`),
      addresses: {
        kafka: address('kafka'),
        peer: address('peer'),
        grpc: address('grpc'),
        http: address('http'),
        httpApi: address('httpApi'),
      },
    };
  });
}

function startArguments(
  { id, dataDir, addresses }: LocalNode,
  nodes: readonly LocalNode[],
  { set = [], config }: LocalOptions,
): string[] {
  const keys = Object.values(LISTENERS).map(({ key }) => key);
  const others = set.filter((item) => !keys.some((key) => item.startsWith(`${key}=`)));
  const voters = nodes.map((node) => `${node.id}@${node.addresses.peer}`).join(',');
  return [
    'start',
    '--json',
    '--data-dir',
    dataDir,
    '--node-id',
    `${id}`,
    ...(nodes.length === 1 ? [] : ['--voters', voters, '--peer', addresses.peer]),
    '--grpc',
    addresses.grpc,
    '--kafka',
    addresses.kafka,
    '--http',
    addresses.http,
    // Auto-create topics, as Kafka does. Flags override a config file, so this is set only without
    // one.
    ...(config === undefined ? ['--set', 'auto.create.topics.enable=true'] : ['--config', config]),
    ...others.flatMap((item) => ['--set', item]),
    '--set',
    `${LISTENERS.httpApi.key}=${addresses.httpApi}`,
  ];
}

function summary(
  nodes: readonly LocalNode[],
  dataDir: string,
  needsLogin: boolean,
  { consoleUrl, httpApiUrl }: NodeProcess,
): string {
  const list = (kind: keyof typeof LISTENERS): string =>
    nodes.map(({ addresses }) => addresses[kind]).join(', ');
  const { grpc, kafka } = nodes[0]!.addresses;
  const client = grpc === DEFAULT_BROKERS ? '' : ` --brokers ${grpc}`;
  const user = needsLogin ? ' -u <user>' : '';
  const auth = needsLogin ? ', auth: { username, password }' : '';
  return [
    nodes.length === 1 ? 'varve is ready: one node' : `varve is ready: ${nodes.length} nodes`,
    `  gRPC   ${list('grpc')}`,
    `  Kafka  ${list('kafka')}`,
    `  HTTP   ${list('http')}  (/metrics, /readyz)`,
    `  data   ${dataDir}`,
    `  logs   ${join(dataDir, 'node-*.log')}`,
    '',
    ...(consoleUrl === undefined ? [] : [`Open the console in a browser: ${consoleUrl}`, '']),
    'Try it in another terminal:',
    ...(needsLogin ? ['  export VARVE_USERNAME=<user> VARVE_PASSWORD=<password>'] : []),
    `  npx varve topic create greetings${client}`,
    `  echo hello | npx varve produce greetings${client}`,
    `  npx varve consume greetings --from earliest${client}`,
    '',
    `TypeScript:     connect({ brokers: ['${grpc}']${auth} }), from 'varve/client'`,
    ...(kafka === '' ? [] : [`Kafka clients:  bootstrap.servers=${kafka}`]),
    ...(httpApiUrl === undefined
      ? []
      : [
          `JSON over HTTP: curl${user} ${httpApiUrl}/varve.records.v1.RecordService/Read --json '{"topic":"greetings"}'`,
        ]),
    'Ctrl-C stops it; the data stay.',
    '',
  ].join('\n');
}
