import { type ChildProcess, spawn } from 'node:child_process';
import { copyFileSync, existsSync, readFileSync } from 'node:fs';
import { devNull } from 'node:os';
import { basename, join } from 'node:path';
import { until } from '../../support/cluster-processes.ts';
import { LineOutput } from '../../support/processes.ts';
import { installOnce } from '../cache.ts';
import { execute } from '../command.ts';
import { unpackDebian } from '../kafka/debian-packages.ts';

export const PROJECT = join(import.meta.dirname, '../../..');
export const deployPath = (name: string): string => join(PROJECT, 'deploy', name);
export const deployFile = (name: string): string => readFileSync(deployPath(name), 'utf8');

const PACKAGES = [
  ...['kubernetes-helm=4.2.0', 'kustomize=5.8.1', 'kubernetes-server=1.34.3', 'etcd=3.4.16'],
  ...['kubernetes-client=1.34.3', 'docker-compose=5.5.1'],
];

/** The path of a program of these conda-forge packages. Installing them takes micromamba. */
export async function tool(name: string): Promise<string> {
  const folder = await installOnce('deploy-tools', PACKAGES.join(), async (target) => {
    const options = ['--yes', '--quiet', '--prefix', `${target}/env`, '--channel', 'conda-forge'];
    await execute('micromamba', ['create', ...options, ...PACKAGES]);
  });
  return join(folder, 'env/bin', name);
}

/** Runs such a program. It gets no cluster or container engine that the user may have set up. */
export const runTool = async (name: string, ...args: readonly string[]): Promise<string> =>
  execute(await tool(name), args, {
    env: { KUBECONFIG: devNull, DOCKER_HOST: `unix://${devNull}` },
  });

/** Runs Debian's promtool: the Prometheus of conda-forge lacks it. */
export async function promtool(...args: readonly string[]): Promise<string> {
  const folder = await installOnce('promtool', 'debian', async (target) => {
    await unpackDebian(target, ['prometheus']);
    // Newer releases of Debian have a separate package.
    if (!existsSync(`${target}/usr/bin/promtool`)) await unpackDebian(target, ['promtool']);
  });
  return await execute(`${folder}/usr/bin/promtool`, args);
}

/** By the Go module that has them. */
const DEFINITIONS = {
  'github.com/prometheus-operator/prometheus-operator@v0.96.0': [
    'example/prometheus-operator-crd/monitoring.coreos.com_podmonitors.yaml',
    'example/prometheus-operator-crd/monitoring.coreos.com_prometheusrules.yaml',
  ],
  'github.com/cert-manager/cert-manager@v1.22.0': ['deploy/crds/cert-manager.io_certificates.yaml'],
};

/** The files that define the custom kinds of the chart. Getting them takes Go. */
export async function customResourceDefinitions(): Promise<string[]> {
  const folder = await installOnce('crds', JSON.stringify(DEFINITIONS), async (target) => {
    for (const [module, files] of Object.entries(DEFINITIONS)) {
      const found = await execute('go', ['mod', 'download', '-json', module], { cwd: target });
      for (const file of files)
        copyFileSync(join(JSON.parse(found).Dir, file), join(target, basename(file)));
    }
  });
  return Object.values(DEFINITIONS).flatMap((files) =>
    files.map((file) => join(folder, basename(file))),
  );
}

/** The manifests of the chart with these top-level values changed. */
export function renderChart(values: object = {}, release = 'varve'): Promise<string> {
  const flags = ['--set-json', JSON.stringify(values)];
  return runTool('helm', 'template', release, deployPath('helm'), ...flags);
}

export const makeCertificates = (folder: string, hosts: readonly string[], days = 365) =>
  execute('sh', [deployPath('certificates.sh'), folder, ...hosts], { env: { DAYS: `${days}` } });

export const succeeds = (work: Promise<unknown>): Promise<boolean> =>
  work.then(
    () => true,
    () => false,
  );

/** A server that runs until it is disposed of. */
export class Daemon implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #log: LineOutput;
  readonly #ended: Promise<number | null>;

  constructor([program, ...args]: readonly string[]) {
    this.#child = spawn(program!, args, { stdio: ['ignore', 'ignore', 'pipe'] });
    this.#log = new LineOutput(this.#child.stderr!);
    this.#ended = new Promise((resolve) => this.#child.on('close', resolve).on('error', () => {}));
  }

  get log(): string {
    return this.#log.text;
  }

  /** Repeats `probe` until it resolves. Fails with the log if it never does. */
  async ready(probe: () => Promise<unknown>): Promise<void> {
    const isSettled = () => this.#child.exitCode !== null || succeeds(probe());
    const isInTime = await succeeds(until('it is ready', isSettled, 180_000));
    if (!isInTime || this.#child.exitCode !== null) {
      throw new Error(`a server did not get ready:\n${this.log.slice(-3_000)}`);
    }
  }

  /** Resolves with the exit code. */
  stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | null> {
    this.#child.kill(signal);
    return this.#ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop('SIGKILL');
  }
}

/** Makes `value` the owner of everything on the stack. */
export function owning<T extends object>(
  stack: AsyncDisposableStack,
  value: T,
): T & AsyncDisposable {
  const owned = stack.move();
  return Object.assign(value, { [Symbol.asyncDispose]: () => owned.disposeAsync() });
}

/** The body of a successful answer. */
export async function get(url: string): Promise<string> {
  const response = await fetch(url);
  const body = await response.text();
  if (!response.ok) throw new Error(`${url} answered ${response.status}: ${body}`);
  return body;
}
