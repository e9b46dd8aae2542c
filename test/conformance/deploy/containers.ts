import { deepStrictEqual, doesNotMatch, match, ok, rejects, strictEqual } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { get as httpsGet } from 'node:https';
import { connect, createServer } from 'node:net';
import { basename, dirname } from 'node:path';
import { pipeline } from 'node:stream';
import { text } from 'node:stream/consumers';
import { parseEnv } from 'node:util';
import { parseAllDocuments } from 'yaml';
import { NamespaceWires } from '../../../bench/cluster/wires.ts';
import { newKey } from '../../../src/base/object-store/age-key.ts';
import { startBroker } from '../../../src/testing/main.ts';
import { freePort } from '../../support/ports.ts';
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
  /** Whether a settings file gives the HTTP listener a certificate. */
  readonly hasHttpTls?: boolean;
  /** Missing for the command of the image. */
  readonly command?: readonly string[];
  /** Missing for the health check of the image. */
  readonly healthCheck?: readonly string[] | undefined;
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
    const { env, hasHttpTls: hasTls = 'VARVE_HTTP_TLS_CERT_FILE' in env } = containers[at]!;
    await node.ready(() =>
      (hasTls ? getOverTls : get)(`http${hasTls ? 's' : ''}://${wires.host(at + 1)}:${probe}`),
    );
    // Only the secured deployments have TLS there.
    if (hasTls) await rejects(getOverTls(`https://${wires.host(at + 1)}:9644/metrics`), /401/);
    doesNotMatch(node.log, /a variable is ignored|do not go together/);
  }
  const { healthCheck = image.commands['HEALTHCHECK']! } = containers[0]!;
  if (healthCheck.length > 0) await nodes[0]!.ready(() => executeLine(line(0, healthCheck)));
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

/** As Kubernetes' probes do, it checks no certificate. */
async function getOverTls(url: string): Promise<string> {
  const [response] = await once(httpsGet(url, { rejectUnauthorized: false }), 'response');
  strictEqual(response.statusCode, 200);
  return await text(response);
}

/** The commands in the first comment of a file, but for those that start something. */
const typedIn = (file: string): string =>
  deployFile(file)
    .match(/(?<=^# {3})(?!docker).*/gm)!
    .join('\n');

/** Only the user `admin` gets in, with the password of that file. */
async function adminOnly(
  exec: Exec,
  folder: string,
  passwordFile: string,
  ...flags: readonly string[]
): Promise<void> {
  await rejects(exec(['varve', 'topic', 'list', ...flags]), /needs a login/);
  const password = readFileSync(passwordFile, 'utf8').trim();
  writeFileSync(`${dirname(passwordFile)}/login`, JSON.stringify({ username: 'admin', password }), {
    mode: 0o644,
  });
  await roundTrip(exec, ...flags, `--credentials=${folder}/login`);
}

const newVolume = ({ folder }: Hosts): string => mkdtempSync(`${folder}/volume-`);

/** Runs a continuous backup in the image until it has the topic of `roundTrip`. */
async function backUp(
  { image }: Hosts,
  network: readonly string[],
  options: ChrootOptions,
  command: readonly string[],
): Promise<void> {
  const keyFolder = options.mounts[dirname(options.env['VARVE_BACKUP_KEY_FILE']!)];
  writeFileSync(`${keyFolder}/backup.key`, await newKey());
  await execute('chown', ['-R', image.user, ...Object.values(options.mounts)]);
  const line = (words: readonly string[]) => [...network, ...inImage(image, options, words)];
  await using run = new Daemon(line(command));
  const list = ['varve', 'backup', 'list', command[command.indexOf('create') + 1]!, '--topic=t'];
  await run.ready(() => executeLine(line(list)));
  await rejects(executeLine(line(['env', 'VARVE_BACKUP_KEY_FILE=', ...list])), /is encrypted/);
  strictEqual(await run.stop(), 0);
}

/** Follows a backup of another cluster in the image, and promotes with the same settings. */
async function followAndPromote(
  { image }: Hosts,
  network: readonly string[],
  options: ChrootOptions,
  command: readonly string[],
): Promise<void> {
  const outside = (path: string) => `${options.mounts[dirname(path)]}/${basename(path)}`;
  const key = outside(options.env['VARVE_BACKUP_KEY_FILE']!);
  writeFileSync(key, await newKey());
  await using original = await startBroker({ topics: { old: 1 } });
  const source = outside(command[command.indexOf('restore') + 1]!);
  await execute(process.execPath, [
    ...[`${PROJECT}/src/cli/main.ts`, 'backup', 'create', source],
    ...[`--key-file=${key}`, `--brokers=${original.address}`],
  ]);
  await execute('chown', ['-R', image.user, ...Object.values(options.mounts)]);
  const line = (words: readonly string[]) => [...network, ...inImage(image, options, words)];
  await using run = new Daemon(line(command));
  await run.ready(async () =>
    match(await executeLine(line(['varve', 'cluster', 'health'])), /this is a standby/),
  );
  match(
    await executeLine(line(command.map((word) => (word === '--follow' ? '--promote' : word)))),
    /is promoted/,
  );
  strictEqual(await run.stop(), 0);
}

/** The options and the command of the service that a second Compose file adds. */
async function composeService(
  hosts: Hosts,
  name: 'backup' | 'standby',
  brokers: string,
): Promise<[ChrootOptions, string[]]> {
  const folder = newVolume(hosts);
  writeFileSync(`${folder}/${name}.env`, '');
  const files = ['compose.yaml', `compose.${name}.yaml`].flatMap((file) => [
    '-f',
    deployPath(file),
  ]);
  const config = await execute(
    await tool('docker-compose'),
    [...files, 'config', '--format=json'],
    {
      env: {
        ...{ BACKUP: folder, BACKUP_GID: '0', BACKUP_DESTINATION: '/var/lib/varve/backups' },
        ...{ STANDBY: folder, STANDBY_GID: '0', STANDBY_SOURCE: '/etc/varve/backup/source' },
      },
    },
  );
  const { command, environment, volumes } = JSON.parse(config).services[name];
  const mounts = Object.fromEntries(volumes.map(({ target }) => [target, newVolume(hosts)]));
  return [{ env: { ...environment, VARVE_BROKERS: brokers }, mounts }, ['varve', ...command]];
}

async function runCompose(hosts: Hosts, isSecure: boolean): Promise<void> {
  using stack = new DisposableStack();
  const home = newVolume(hosts);
  const secrets = `${home}/varve-secrets`;
  const files = ['compose.yaml', ...(isSecure ? ['compose.secure.yaml'] : [])];
  const config = `${await tool('docker-compose')} ${files.map((file) => `-f ${deployPath(file)}`).join(' ')} config --format=json`;
  const script = isSecure
    ? `${typedIn('compose.secure.yaml').replace('~', home)}\n${config}`
    : config;
  const { services } = JSON.parse(await execute('sh', ['-ec', script], { cwd: PROJECT }));
  const containers: Container[] = [];
  for (const [at, hostname] of Object.keys(services).entries()) {
    const { environment, ports, volumes, healthcheck } = services[hostname];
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
      healthCheck: healthcheck?.test.slice(1),
      mounts: Object.fromEntries(
        volumes.map(({ type, source, target }) => [
          target,
          type === 'bind' ? source : newVolume(hosts),
        ]),
      ),
    });
  }
  const outside: Exec = ([, ...args], input) =>
    executeLine([process.execPath, `${PROJECT}/src/cli/main.ts`, ...args], input);
  await withContainers(hosts, containers, '9644/readyz', async () => {
    const address = containers[0]!.env['VARVE_GRPC_ADVERTISED_LISTENER']!;
    const brokers = `--brokers=${address}`;
    const access = `${secrets}/access`;
    if (isSecure)
      await adminOnly(
        outside,
        access,
        `${access}/admin.password`,
        brokers,
        `--tls-ca=${secrets}/client/ca.crt`,
      );
    else {
      await followAndPromote(hosts, [], ...(await composeService(hosts, 'standby', address)));
      await roundTrip(outside, brokers);
      await backUp(hosts, [], ...(await composeService(hosts, 'backup', address)));
    }
    const place = `${hosts.wires.host(1)}:9644/`;
    const page = await (isSecure ? getOverTls(`https://${place}`) : get(`http://${place}`));
    ok(page.includes('<html'), 'it has the console');
  });
}

async function runChart(hosts: Hosts, isSecure: boolean): Promise<void> {
  const values = isSecure ? { access: { enabled: true, secret: 'users', console: true } } : {};
  const backup = { destination: '/backups/logs', claimName: 'far', keySecret: 'key' };
  const standby = { source: '/backups/old', claimName: 'near', keySecret: 'key' };
  const objects = parseAllDocuments(await renderChart({ ...values, backup, standby }, 'logs')).map(
    (each) => each.toJS(),
  );
  const { metadata, spec } = objects.find(({ kind }) => kind === 'StatefulSet');
  const [node] = spec.template.spec.containers;
  const { readinessProbe, ports } = node;
  const domain = `${spec.serviceName}.shop.svc.cluster.local`;
  const secrets = newVolume(hosts);
  await makeCertificates(secrets, [`*.${domain}`]);
  mkdirSync(`${secrets}/access`);
  writeFileSync(
    `${secrets}/access/access.yaml`,
    'users: { shop: secret, admin: { passwordFile: admin.password } }',
  );
  writeFileSync(`${secrets}/access/admin.password`, 'of the admin');
  mkdirSync(`${secrets}/key`);
  const podOf = ({ env: variables, volumeMounts }: typeof node, index: number): Container => {
    const name = `${metadata.name}-${index}`;
    const fields = new Map([
      ['metadata.name', name],
      ['metadata.namespace', 'shop'],
      ['spec.nodeName', `machine-${index}`],
      ["metadata.labels['apps.kubernetes.io/pod-index']", `${index}`],
    ]);
    const env: Record<string, string> = {};
    for (const { name: key, value, valueFrom } of variables) {
      const expanded = value?.replace(/\$\((\w+)\)/g, (all: string, of: string) => env[of] ?? all);
      const secret = valueFrom?.secretKeyRef?.key;
      const stored = secret && readFileSync(`${secrets}/access/${secret}`, 'utf8');
      env[key] = expanded ?? stored ?? fields.get(valueFrom.fieldRef.fieldPath) ?? '';
    }
    const mounts: Record<string, string> = {};
    for (const { name: volume, mountPath } of volumeMounts) {
      mounts[mountPath] = volume === 'data' ? newVolume(hosts) : `${secrets}/${volume}`;
    }
    // Kubernetes does not run the health check of an image.
    return { hostname: `${name}.${domain}`, env, mounts, healthCheck: [] };
  };
  const pods = IDS.map((_, index) => podOf(node, index));
  const { port, path } = readinessProbe.httpGet;
  const { containerPort } = ports.find(({ name }: { name: string }) => name === port);
  await withContainers(hosts, pods, containerPort + path, async (exec) => {
    const [copier, follower] = ['logs-backup', 'logs-standby'].map(
      (name) =>
        objects.find((each) => each.metadata.name === name).spec.template.spec.containers[0],
    );
    await followAndPromote(hosts, hosts.wires.prefix(1), podOf(follower, 0), [
      'varve',
      ...follower.args,
    ]);
    await roundTrip(exec);
    await backUp(hosts, hosts.wires.prefix(1), podOf(copier, 0), ['varve', ...copier.args]);
    if (!isSecure) return;
    const asShop = ['env', 'VARVE_USERNAME=shop', 'VARVE_PASSWORD=secret', 'varve'];
    await rejects(exec([...asShop, 'topic', 'delete', 't']), /User:shop lacks the right Delete/);
  });
}

async function runUnit(hosts: Hosts, isSecure: boolean): Promise<void> {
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
    if (isSecure) {
      writeFileSync(`${certificates}/admin.password`, 'of the test\n');
      cpSync(deployPath('systemd/secure.yaml'), `${certificates}/secure.yaml`);
      const script = typedIn('systemd/secure.yaml')
        .replaceAll('/etc/varve', etc)
        .replace('-o varve ', '');
      execFileSync('sh', ['-ec', script], { cwd: certificates });
    }
    const mounts = { '/etc/varve': etc, '/var/lib/varve': newVolume(hosts) };
    // systemd does not run the health check of an image.
    return { hostname, command, env: {}, mounts, hasHttpTls: isSecure, healthCheck: [] };
  });
  await withContainers(hosts, machines, '9644/readyz', async (exec) => {
    const client = '/etc/varve/client';
    const anonymous = [`--brokers=${names[0]}:9095`, `--tls-ca=${client}/ca.crt`];
    const password = `${machines[0]!.mounts['/etc/varve']}/admin.password`;
    if (isSecure) return await adminOnly(exec, '/etc/varve', password, ...anonymous);
    const service = (name: string): [ChrootOptions, string[]] => {
      const state = `/var/lib/varve-${name}`;
      const start = /^ExecStart=(.*)/m.exec(deployFile(`systemd/varve-${name}.service`))![1]!;
      const env = parseEnv(deployFile(`systemd/${name}.env`)) as Record<string, string>;
      const mounts = { '/etc/varve': certificates, [state]: newVolume(hosts) };
      const placed = start.replace(/\$\{(\w+)\}/, (_, key) =>
        env[key]!.replace(/.*/, `${state}/a`),
      );
      return [{ env, mounts }, placed.split(' ')];
    };
    await followAndPromote(hosts, hosts.wires.prefix(1), ...service('standby'));
    await roundTrip(
      exec,
      ...anonymous,
      `--tls-cert=${client}/tls.crt`,
      `--tls-key=${client}/tls.key`,
    );
    await rejects(exec(['varve', 'topic', 'list', ...anonymous]));
    await backUp(hosts, hosts.wires.prefix(1), ...service('backup'));
  });
}

/** The files of deploy/ start real clusters. Each node runs as the user of a read-only image. */
export const containerSuite: Suite<Hosts> = {
  name: 'image in a chroot',
  prepare,
  checks: {
    'the image has no build tools, and does not run as root': async ({ image }) => {
      ok(!existsSync(`${image.root}/opt/varve/node_modules/typescript`));
      ok(existsSync(`${image.root}/opt/varve/node_modules/@aws-sdk/credential-provider-node`));
      strictEqual(
        await executeLine(inImage(image, { env: {}, mounts: {} }, ['id', '-u'])),
        '10001\n',
      );
    },
    'the services of the compose file serve clients at their published ports': (hosts) =>
      runCompose(hosts, false),
    'the pods of the chart form a cluster with TLS': (hosts) => runChart(hosts, false),
    'the command and settings of the systemd unit form a cluster with TLS': (hosts) =>
      runUnit(hosts, false),
    'the compose file starts a cluster with users and rights': (hosts) => runCompose(hosts, true),
    'so does the chart': (hosts) => runChart(hosts, true),
    'so does the systemd unit': (hosts) => runUnit(hosts, true),
  },
};
