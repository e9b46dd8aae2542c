import { deepStrictEqual, doesNotMatch, ok, rejects, strictEqual } from 'node:assert/strict';
import { cpSync, existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { parseAllDocuments } from 'yaml';
import { NamespaceWires } from '../../../bench/cluster/wires.ts';
import { freePort } from '../../support/cluster-processes.ts';
import { MissingToolchainError, type Suite } from '../check.ts';
import { execute } from '../command.ts';
import {
  buildImage,
  type ChrootOptions,
  executeLine,
  type Image,
  inImage,
} from './chroot-image.ts';
import {
  Daemon,
  deployFile,
  deployPath,
  get,
  makeCertificates,
  PROJECT,
  renderChart,
  runTool,
  tool,
} from './tools.ts';

const IDS = [1, 2, 3];

/** The image, and three hosts with networks of their own. */
interface Hosts extends AsyncDisposable {
  readonly folder: string;
  readonly image: Image;
  readonly wires: NamespaceWires;
}

interface Container extends ChrootOptions {
  readonly hostname: string;
  /** Missing for the command of the image. */
  readonly command?: readonly string[];
}

/** Runs a command in the first container. */
type Exec = (command: readonly string[], input?: string) => Promise<string>;

async function prepare(folder: string): Promise<Hosts> {
  if (!NamespaceWires.isPossible) {
    throw new MissingToolchainError('only root can give each node a chroot and a network');
  }
  await tool('helm');
  const image = await buildImage(folder);
  // The nodes ask no name server.
  writeFileSync(`${image.root}/etc/nsswitch.conf`, 'hosts: files\n');
  const wires = new NamespaceWires(IDS, 'varve-deploy', '10.77.79');
  return { folder, image, wires, [Symbol.asyncDispose]: async () => wires.close() };
}

/** Starts a container on each host, waits for `probe`, does the work, and stops them in order. */
async function withContainers(
  { image, wires }: Hosts,
  containers: readonly Container[],
  probe: string,
  work: (exec: Exec) => Promise<void>,
): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const names = containers.map(({ hostname }, at) => `${wires.host(at + 1)} ${hostname}\n`);
  writeFileSync(`${image.root}/etc/hosts`, names.join(''));
  const volumes = containers.flatMap(({ mounts }) => Object.values(mounts));
  await execute('chown', ['-R', image.user, ...volumes]);
  const line = (at: number, command: readonly string[]): string[] => {
    const { env, mounts } = containers[at]!;
    // A busy machine must fence no broker.
    const patient = { ...env, VARVE_BROKER_SESSION_TIMEOUT_MS: '20000' };
    return [...wires.prefix(at + 1), ...inImage(image, { env: patient, mounts }, command)];
  };
  const usual = [...image.commands['ENTRYPOINT']!, ...image.commands['CMD']!];
  const nodes = containers.map(({ command = usual }, at) =>
    stack.use(new Daemon(line(at, command))),
  );
  for (const [at, node] of nodes.entries()) {
    await node.ready(() => get(`http://${wires.host(at + 1)}:${probe}`));
    doesNotMatch(node.log, /a variable is ignored|do not go together/);
  }
  await nodes[0]!.ready(() => executeLine(line(0, image.commands['HEALTHCHECK']!)));
  await work((command, input) => executeLine(line(0, command), input));
  deepStrictEqual(await Promise.all(nodes.map((node) => node.stop())), [0, 0, 0]);
}

/** Writes and reads a topic of which each node leads a partition. */
async function roundTrip(exec: Exec, ...flags: readonly string[]): Promise<void> {
  const varve = (words: string, input?: string) =>
    exec(['varve', ...words.split(' '), ...flags], input);
  await varve('topic create t --partitions 3 --replication-factor 3');
  await varve('produce t', 'hello\n');
  strictEqual(await varve('consume t --from earliest --until-end'), 'hello\n');
}

const newVolume = ({ folder }: Hosts): string => mkdtempSync(`${folder}/volume-`);

async function runCompose(hosts: Hosts): Promise<void> {
  using stack = new DisposableStack();
  const file = deployPath('compose.yaml');
  const { services } = JSON.parse(
    await runTool('docker-compose', '-f', file, 'config', '--format=json'),
  );
  const containers: Container[] = [];
  for (const [at, hostname] of Object.keys(services).entries()) {
    const { environment, ports, volumes } = services[hostname];
    let env = JSON.stringify(environment);
    // Free ports stand in for the published ones.
    for (const { published, target, host_ip } of ports) {
      strictEqual(host_ip, '127.0.0.1');
      const port = await freePort();
      env = env.replaceAll(`127.0.0.1:${published}`, `127.0.0.1:${port}`);
      const proxy = createServer((socket) => {
        pipeline(socket, connect(target, hosts.wires.host(at + 1)), socket, () => {});
      });
      stack.adopt(proxy.listen(port, '127.0.0.1'), () => proxy.close());
    }
    doesNotMatch(env, /127\.0\.0\.1:\d{4}\b/, 'an advertised port is not published');
    containers.push({
      hostname,
      env: JSON.parse(env),
      mounts: { [volumes[0].target]: newVolume(hosts) },
    });
  }
  const outside: Exec = ([, ...args], input) =>
    executeLine([process.execPath, `${PROJECT}/src/cli/main.ts`, ...args], input);
  await withContainers(hosts, containers, '9644/readyz', async () => {
    await roundTrip(outside, '--brokers', containers[0]!.env['VARVE_GRPC_ADVERTISED_LISTENER']!);
    ok((await get(`http://${hosts.wires.host(1)}:9644/`)).includes('<html'), 'it has the console');
  });
}

async function runChart(hosts: Hosts): Promise<void> {
  const objects = parseAllDocuments(await renderChart({}, 'logs')).map((each) => each.toJS());
  const { metadata, spec } = objects.find(({ kind }) => kind === 'StatefulSet');
  const [{ env: variables, volumeMounts, readinessProbe, ports }] = spec.template.spec.containers;
  const domain = `${spec.serviceName}.shop.svc.cluster.local`;
  const secrets = newVolume(hosts);
  await makeCertificates(secrets, [`*.${domain}`]);
  const pods = IDS.map((_, index): Container => {
    const name = `${metadata.name}-${index}`;
    const fields = new Map([
      ['metadata.name', name],
      ['metadata.namespace', 'shop'],
      ["metadata.labels['apps.kubernetes.io/pod-index']", `${index}`],
    ]);
    const env: Record<string, string> = {};
    for (const { name: key, value, valueFrom } of variables) {
      const expanded = value?.replace(/\$\((\w+)\)/g, (all: string, of: string) => env[of] ?? all);
      env[key] = expanded ?? fields.get(valueFrom.fieldRef.fieldPath) ?? '';
    }
    const mounts: Record<string, string> = {};
    for (const { name: volume, mountPath } of volumeMounts) {
      mounts[mountPath] = volume === 'data' ? newVolume(hosts) : `${secrets}/${volume}`;
    }
    return { hostname: `${name}.${domain}`, env, mounts };
  });
  const { port, path } = readinessProbe.httpGet;
  const { containerPort } = ports.find(({ name }: { name: string }) => name === port);
  await withContainers(hosts, pods, containerPort + path, roundTrip);
}

async function runUnit(hosts: Hosts): Promise<void> {
  const command = /^ExecStart=(.*)/m.exec(deployFile('systemd/varve.service'))![1]!.split(' ');
  const names = IDS.map((id) => `varve-${id}.example.com`);
  const certificates = newVolume(hosts);
  await makeCertificates(certificates, names);
  const machines = names.map((hostname, at): Container => {
    const etc = newVolume(hosts);
    cpSync(certificates, etc, { recursive: true });
    const settings = deployFile('systemd/varve.yaml').replace(/# Different.*# The same/s, (own) =>
      own.replaceAll('1', `${at + 1}`),
    );
    writeFileSync(`${etc}/varve.yaml`, settings);
    const mounts = { '/etc/varve': etc, '/var/lib/varve': newVolume(hosts) };
    return { hostname, command, env: {}, mounts };
  });
  await withContainers(hosts, machines, '9644/readyz', async (exec) => {
    const client = '/etc/varve/client';
    const anonymous = [`--brokers=${names[0]}:9095`, `--tls-ca=${client}/ca.crt`];
    await roundTrip(
      exec,
      ...anonymous,
      `--tls-cert=${client}/tls.crt`,
      `--tls-key=${client}/tls.key`,
    );
    await rejects(exec(['varve', 'topic', 'list', ...anonymous]));
  });
}

/** The files of deploy/ start real clusters. Each node runs as the user of a read-only image. */
export const containerSuite: Suite<Hosts> = {
  name: 'image in a chroot',
  prepare,
  checks: {
    'the image has no build tools, and does not run as root': async ({ image }) => {
      ok(!existsSync(`${image.root}/opt/varve/node_modules/typescript`));
      strictEqual(
        await executeLine(inImage(image, { env: {}, mounts: {} }, ['id', '-u'])),
        '10001\n',
      );
    },
    'the services of the compose file serve clients at their published ports': runCompose,
    'the pods of the chart form a cluster with TLS': runChart,
    'the command and settings of the systemd unit form a cluster with TLS': runUnit,
  },
};
