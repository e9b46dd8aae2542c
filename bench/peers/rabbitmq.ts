import { writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { freePort } from '../../test/support/ports.ts';
import { brokerMeasures, type Driver, type Place, type ServerStart } from '../broker-measures.ts';
import type { LoadJob } from '../load/job.ts';
import type { Child } from '../run/child.ts';
import type { Workspace } from '../run/workspace.ts';
import type { Measures, System } from '../system.ts';
import { installOnce, requireProgram, runInstaller } from './install.ts';
import { nodeClients } from './node-clients.ts';

const VERSION = '4.2.5';
const NODE = 'bench@localhost';

/** RabbitMQ with a quorum queue, loaded through `amqplib`. */
export class RabbitMq implements System, Driver {
  readonly name = 'rabbitmq';
  readonly measures: Measures;
  readonly #workspace: Workspace;
  #prefix = '';
  #epmdPort = '';

  constructor(workspace: Workspace) {
    this.#workspace = workspace;
    this.measures = { queue: brokerMeasures(workspace, () => this).queue! };
  }

  async prepare(): Promise<void> {
    this.#prefix = installRabbitMq();
    nodeClients();
  }

  /**
   * Also starts Erlang's port mapper. The one that Erlang starts listens on all addresses, and
   * never ends.
   */
  async format({ folder, port }: Place, deadlineMs: number): Promise<void> {
    writeFileSync(join(folder, 'rabbitmq.conf'), `listeners.tcp.1 = 127.0.0.1:${port}\n`);
    this.#epmdPort = `${await freePort()}`;
    const file = join(this.#prefix, 'bin/epmd');
    const args = ['-d', '-address', '127.0.0.1', '-port', this.#epmdPort];
    const epmd = this.#workspace.start({ name: 'epmd', file, args, deadlineMs });
    await epmd.seek((line) => line.includes('epmd running') || undefined);
  }

  startServer({ folder, deadlineMs }: ServerStart): Child {
    const env = {
      ERL_EPMD_PORT: this.#epmdPort,
      PATH: [join(this.#prefix, 'bin'), process.env['PATH']].join(delimiter),
      // Erlang writes its cookie there.
      HOME: folder,
      // These also reach the Erlang processes that RabbitMQ starts.
      ERL_FLAGS: '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}',
      RABBITMQ_NODENAME: NODE,
      RABBITMQ_CONFIG_FILE: join(folder, 'rabbitmq.conf'),
      RABBITMQ_ENABLED_PLUGINS_FILE: join(folder, 'plugins'),
      RABBITMQ_MNESIA_BASE: join(folder, 'data'),
      RABBITMQ_LOG_BASE: folder,
      RABBITMQ_LOGS: '-',
      // The script then becomes the server instead of its parent, so a kill reaches the server.
      RABBITMQ_ALLOW_INPUT: 'true',
    };
    const file = join(this.#prefix, 'lib/rabbitmq/sbin/rabbitmq-server');
    // If RabbitMQ names its node itself, it first tries the node's port on all addresses.
    const args = ['-noinput', '-sname', NODE];
    const command = { name: 'rabbitmq-server', file, args, cwd: folder };
    return this.#workspace.start({ ...command, env, deadlineMs });
  }

  isReady(line: string): boolean {
    return line.includes('Server startup complete');
  }

  startLoad(job: LoadJob, deadlineMs: number): Child {
    const script = new URL('./rabbitmq-load.ts', import.meta.url);
    return this.#workspace.startScript(script, job, deadlineMs);
  }
}

/** Gets RabbitMQ and Erlang from conda-forge, once; returns their prefix. */
function installRabbitMq(): string {
  const installed = installOnce(`rabbitmq-${VERSION}`, (folder, finalFolder) => {
    requireProgram('micromamba', '--version');
    const args = [
      ...['create', '--yes', '--quiet', '--override-channels', '--channel', 'conda-forge'],
      // The scripts of the packages hold the path at which they will run.
      ...['--prefix', join(folder, 'env'), '--relocate-prefix', join(finalFolder, 'env')],
      `rabbitmq-server=${VERSION}`,
    ];
    runInstaller({ file: 'micromamba', args, cwd: folder });
  });
  return join(installed, 'env');
}
