import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { brokerMeasures, type Driver, type Member, type ServerStart } from '../broker-measures.ts';
import type { LoadJob, Work } from '../load/job.ts';
import type { Child } from '../run/child.ts';
import type { Workspace } from '../run/workspace.ts';
import type { Mode } from '../scenario.ts';
import type { Measures, System } from '../system.ts';
import { type Certificate, listeningHost } from '../zones.ts';
import { installNats, type NatsPrograms } from './nats-install.ts';
import { nodeClients } from './node-clients.ts';

/**
 * NATS JetStream, loaded by a Go program on its own client. `no-fsync` is its default
 * (a sync every two minutes) and published by fast ingest; `fsync` is `sync_interval: always` and
 * published in atomic batches of 1,000, which share a sync: each the fastest way in.
 * As an event store, as a queue and in the service it is loaded through its client for Node.
 */
export class Nats implements System, Driver {
  readonly name: 'nats' | 'nats-fsync';
  readonly measures: Measures;
  readonly #workspace: Workspace;
  #programs: NatsPrograms | undefined;

  /** @param name `nats-fsync` has the mode `fsync` in a scenario where others run as they come */
  constructor(workspace: Workspace, name: Nats['name'] = 'nats') {
    this.name = name;
    this.#workspace = workspace;
    this.measures = brokerMeasures(workspace, () => this);
  }

  async prepare(): Promise<void> {
    this.#programs = installNats();
    nodeClients();
  }

  async format(): Promise<void> {}

  startServer({ folder, port, member, mode, tls, deadlineMs }: ServerStart): Child {
    const config = join(folder, 'nats.conf');
    const sync = this.#modeIn(mode) === 'fsync' ? 'always' : '"2m"';
    writeFileSync(
      config,
      [
        `listen: "${listeningHost({ tls })}:${port}"`,
        ...(tls ? [`client_advertise: "127.0.0.1:${port}"`, tlsBlock(tls)] : []),
        // Records of 1 MiB need more than the default, which is that.
        'max_payload: 2MB',
        ...(member === undefined ? [] : clusterBlock(member, tls)),
        `jetstream { store_dir: ${JSON.stringify(join(folder, 'data'))}, sync_interval: ${sync} }`,
        '',
      ].join('\n'),
    );
    const file = this.#installed.server;
    const args = ['-c', config];
    return this.#workspace.start({ name: 'nats-server', file, args, deadlineMs });
  }

  isReady(line: string): boolean {
    return line.includes('Server is ready');
  }

  startLoad(job: LoadJob, deadlineMs: number): Child {
    const script = NODE_LOADS[job.work];
    if (script !== undefined) {
      const url = new URL(script, import.meta.url);
      const mode = this.#modeIn(job.mode);
      return this.#workspace.startScript(url, { ...job, mode, client: 'nats' }, deadlineMs);
    }
    return this.#workspace.start({
      name: `NATS load (${job.work})`,
      file: this.#installed.load,
      args: [JSON.stringify(job)],
      deadlineMs,
    });
  }

  #modeIn(mode: Mode): Mode {
    return this.name === 'nats-fsync' ? 'fsync' : mode;
  }

  get #installed(): NatsPrograms {
    if (this.#programs === undefined) throw new Error('prepare() was not called');
    return this.#programs;
  }
}

const NODE_LOADS: Readonly<Partial<Record<Work, string>>> = {
  append: './nats-load.ts',
  handle: './nats-load.ts',
  queue: './nats-queue-load.ts',
  service: './service-load.ts',
};

const tlsBlock = ({ certFile, keyFile }: Certificate): string =>
  `tls ${JSON.stringify({ cert_file: certFile, key_file: keyFile, ca_file: certFile })}`;

function clusterBlock({ id, peerPorts }: Member, tls: Certificate | undefined): string[] {
  const own = peerPorts[id - 1];
  const routes = peerPorts.map((port) => `"nats://127.0.0.1:${port}"`).join();
  const inZones = tls ? `, advertise: "127.0.0.1:${own}", ${tlsBlock(tls)}` : '';
  return [
    `server_name: node-${id}`,
    `cluster { name: bench, listen: "${listeningHost({ tls })}:${own}", routes: [${routes}]${inZones} }`,
  ];
}
