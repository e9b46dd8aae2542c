import { deepStrictEqual, doesNotMatch, match, rejects, strictEqual } from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { parse, parseAllDocuments } from 'yaml';
import { SERVER_VERSION } from '../../../src/server/version.ts';
import { example } from '../../support/examples.ts';
import { freePort } from '../../support/ports.ts';
import { MissingToolchainError, type Suite } from '../check.ts';
import { execute } from '../command.ts';
import {
  customResourceDefinitions,
  Daemon,
  deployFile,
  deployPath,
  makeCertificates,
  owning,
  renderChart,
  runTool,
  succeeds,
  tool,
} from './tools.ts';

/** A Kubernetes API server without machines. */
interface ApiServer extends AsyncDisposable {
  /** The file that lets tools work in its namespace `test`. */
  readonly kubeconfig: string;
  /** Rejects if the server refuses a manifest, or warns of it. */
  validate(manifests: string, count?: number): Promise<void>;
  /** Adds the kinds of the Prometheus Operator and of cert-manager that the chart uses. */
  addCustomKinds(): Promise<void>;
}

export async function startApiServer(folder: string): Promise<ApiServer> {
  await using stack = new AsyncDisposableStack();
  const etcd = `http://127.0.0.1:${await freePort()}`;
  const port = await freePort();
  stack.use(
    new Daemon([
      ...[await tool('etcd'), `--data-dir=${folder}/etcd`],
      ...[`--listen-client-urls=${etcd}`, `--advertise-client-urls=${etcd}`],
      `--listen-peer-urls=http://127.0.0.1:${await freePort()}`,
    ]),
  );
  await makeCertificates(folder, ['localhost']);
  const cert = `${folder}/server/tls.crt`;
  const key = `${folder}/server/tls.key`;
  const token = crypto.randomUUID();
  writeFileSync(`${folder}/tokens`, `${token},test,1,system:masters\n`);
  const server = stack.use(
    new Daemon([
      ...[await tool('kube-apiserver'), `--etcd-servers=${etcd}`, `--secure-port=${port}`],
      ...['--bind-address=127.0.0.1', '--advertise-address=127.0.0.1'],
      ...['--endpoint-reconciler-type=none', `--token-auth-file=${folder}/tokens`],
      ...[`--tls-cert-file=${cert}`, `--tls-private-key-file=${key}`],
      ...[`--service-account-key-file=${cert}`, `--service-account-signing-key-file=${key}`],
      '--service-account-issuer=test',
    ]),
  );
  const call = async (path: string, body?: object): Promise<void> => {
    const sent = request(`https://127.0.0.1:${port}${path}`, {
      method: body === undefined ? 'GET' : 'POST',
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
      ca: readFileSync(`${folder}/server/ca.crt`),
    });
    const [response] = await once(sent.end(JSON.stringify(body)), 'response');
    const result = await text(response);
    const { warning } = response.headers;
    if (response.statusCode >= 300 || warning) throw new Error(`${path}: ${warning ?? result}`);
  };
  await server.ready(() => call('/readyz'));
  const labels = { 'pod-security.kubernetes.io/warn': 'restricted' };
  await call('/api/v1/namespaces', { metadata: { name: 'test', labels } });
  const kubeconfig = `${folder}/kubeconfig`;
  const cluster = {
    server: `https://127.0.0.1:${port}`,
    'certificate-authority': `${folder}/server/ca.crt`,
  };
  const config = {
    clusters: [{ name: 'test', cluster }],
    users: [{ name: 'test', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test', namespace: 'test' } }],
    'current-context': 'test',
  };
  writeFileSync(kubeconfig, JSON.stringify(config));
  return owning(stack, {
    kubeconfig,
    async addCustomKinds() {
      const kubectl = await tool('kubectl');
      const env = { KUBECONFIG: kubeconfig, KUBECACHEDIR: `${folder}/cache` };
      const files = (await customResourceDefinitions()).map((file) => `--filename=${file}`);
      await execute(kubectl, ['apply', '--server-side', ...files], { env });
      await execute(kubectl, ['wait', '--for=condition=Established', ...files], { env });
    },
    async validate(manifests: string, count = 4) {
      const objects = parseAllDocuments(manifests).map((document) => document.toJS());
      strictEqual(objects.length, count);
      for (const object of objects) {
        const api = object.apiVersion === 'v1' ? 'api/v1' : `apis/${object.apiVersion}`;
        const path = `/${api}/namespaces/test/${object.kind.toLowerCase().replace(/s$/, 'se')}s`;
        await call(`${path}?dryRun=All&fieldValidation=Strict`, object);
      }
    },
  });
}

const objectsOf = (manifests: string, kind: string) =>
  parseAllDocuments(manifests)
    .map((document) => document.toJS())
    .filter((object) => object.kind === kind);

export const kubernetesSuite: Suite<ApiServer> = {
  name: 'Kubernetes manifests',
  prepare: startApiServer,
  checks: {
    'the chart passes helm lint, and names this version': async () => {
      await runTool('helm', 'lint', '--strict', deployPath('helm'));
      strictEqual(parse(deployFile('helm/Chart.yaml')).appVersion, SERVER_VERSION);
    },
    'the kustomize base is the chart with its default values': async () => {
      strictEqual(deployFile('kustomize/varve.yaml'), await renderChart());
    },
    'an API server accepts the base under the restricted pod security standard': async (api) => {
      const base = await runTool('kustomize', 'build', deployPath('kustomize'));
      await api.validate(base);
      await rejects(api.validate(base.replace('fsGroup:', 'fsGrup:')), /unknown field/);
      await rejects(api.validate(base.replace('NonRoot: true', 'NonRoot: false')), /restricted/);
    },
    'each node is told the name of its machine': async () => {
      match(
        await renderChart(),
        /POD_MACHINE\s+valueFrom: .*spec\.nodeName.*VARVE_BROKER_MACHINE\s+value: "\$\(POD_MACHINE\)"/s,
      );
    },
    'it accepts the chart with other values': async (api) => {
      const manifests = await renderChart({
        replicas: 7,
        voters: 5,
        maintenance: true,
        onePerMachine: false,
        tls: { enabled: false },
        storage: { className: 'fast' },
        priorityClassName: 'high',
        nodeSelector: { disk: 'ssd' },
        tolerations: [{ operator: 'Exists' }],
        podAnnotations: { a: 'b' },
        image: { tag: 'next', pullSecrets: [{ name: 'pull' }] },
        settings: { 'log.segment.bytes': 2 ** 30, 'log.cleanup.policy': ['compact', 'delete'] },
      });
      await api.validate(manifests);
      match(manifests, /VARVE_LOG_SEGMENT_BYTES\s+value: "1073741824"/);
      match(manifests, /VARVE_LOG_CLEANUP_POLICY\s+value: "compact,delete"/);
    },
    'it accepts the chart with users and rights': async (api) => {
      const access = { enabled: true, secret: 'users', console: true, serviceAccountToken: true };
      const manifests = await renderChart({ access });
      await api.validate(manifests);
      match(manifests, /automountServiceAccountToken: true/);
    },
    'it accepts the chart with a backup': async (api) => {
      const bucket = { destination: 's3://b/c', envSecret: 'aws', serviceAccountName: 'backup' };
      await api.validate(await renderChart({ backup: bucket, tls: { enabled: false } }), 5);
      const folder = { destination: '/backups/a', claimName: 'far', keySecret: 'key' };
      await api.validate(await renderChart({ backup: folder }), 5);
      await api.validate(await renderChart({ backup: folder, standby: { source: 's3://b/c' } }), 6);
    },
    'it accepts the chart with tiered storage': async (api) => {
      const tiers = {
        url: 's3://b/c',
        keySecret: 'key',
        envSecret: 'aws',
        serviceAccountName: 'a',
      };
      for (const enabled of [true, false])
        await api.validate(await renderChart({ tiers, tls: { enabled } }), 4);
    },
    'it accepts the chart with an address for outsiders': async (api) => {
      const service = {
        type: 'LoadBalancer',
        annotations: { internal: true },
        sourceRanges: ['192.0.2.0/24'],
      };
      const ingress = { host: 'varve.example.com', tlsSecret: 'public', className: 'nginx' };
      await api.validate(
        await renderChart({
          external: { service, ingress },
          access: { enabled: true, secret: 'users' },
        }),
        6,
      );
      await api.validate(
        await renderChart({ external: { service: { type: 'NodePort', nodePort: 30095 } } }),
        5,
      );
      await rejects(renderChart({ external: { ingress } }), /needs access.enabled/);
      await rejects(
        renderChart({ external: { service }, tls: { enabled: false } }),
        /needs tls.enabled/,
      );
    },
    'no certificate of the clients’ issuer is a super user, and the backup has no key':
      async () => {
        const backup = { destination: 's3://bucket/logs' };
        const chart = await renderChart({ access: { enabled: true, secret: 'users' }, backup });
        doesNotMatch(chart, /CN=|VARVE_TLS_KEY/);
        match(
          chart,
          /secretName: varve-server, defaultMode: 288, items: \[\{key: ca.crt, path: ca.crt\}\]/,
        );
        await rejects(renderChart({ access: { enabled: true } }), /needs access.secret/);
      },
    'it accepts the chart with the HTTP API, which is off by default': async (api) => {
      const external = { service: { type: 'LoadBalancer' } };
      strictEqual((await renderChart({ external })).includes('9096'), false);
      const chart = await renderChart({ external, httpApi: { enabled: true } });
      match(chart, /VARVE_HTTP_API_LISTENER\s+value: "0.0.0.0:9096"/);
      strictEqual(chart.match(/port: 9096/gi)?.length, 3);
      await api.validate(chart, 5);
    },
    'it accepts labels for all pods, which stay out of the selectors': async (api) => {
      const podLabels = { team: 'logs', tier: 1 };
      const chart = await renderChart({ podLabels, backup: { destination: 's3://b/c' } });
      await api.validate(chart, 5);
      for (const kind of ['StatefulSet', 'Deployment']) {
        const [{ spec }] = objectsOf(chart, kind);
        const { team, tier, ...own } = spec.template.metadata.labels;
        deepStrictEqual([team, tier, own], ['logs', '1', spec.selector.matchLabels]);
      }
      await rejects(renderChart({ podLabels: { 'app.kubernetes.io/name': 'a' } }), /itself/);
    },
    "it accepts the manual's values for the Prometheus Operator": async (api) => {
      await api.addCustomKinds();
      const values = parse(example('src/manual/operating/kubernetes.md', 'Prometheus Operator'));
      const chart = await renderChart(values);
      await api.validate(chart, 6);
      await rejects(api.validate(chart.replace('jobLabel:', 'jobLable:'), 6), /unknown field/);
      const [rule] = objectsOf(chart, 'PrometheusRule');
      deepStrictEqual(rule.spec, parse(deployFile('prometheus/alerts.yaml')));
      const [monitor] = objectsOf(chart, 'PodMonitor');
      for (const { metadata } of [rule, monitor])
        strictEqual(metadata.labels.release, 'prometheus');
      const [nodes] = objectsOf(chart, 'StatefulSet');
      strictEqual(nodes.spec.template.metadata.labels[monitor.spec.jobLabel], 'varve');

      const access = { enabled: true, secret: 'users' };
      await rejects(renderChart({ podMonitor: { enabled: true }, access }), /loginSecret/);
      const podMonitor = { enabled: true, loginSecret: 'prometheus' };
      const withTls = await renderChart({ podMonitor, access });
      strictEqual(withTls.includes('VARVE_HTTP_INSECURE'), false);
      match(withTls, /basicAuth:/);
      await api.validate(withTls, 5);
      match(withTls, /scheme: https/);
    },
    "it accepts the manual's values for cert-manager": async (api) => {
      await api.addCustomKinds();
      const { tls } = parse(example('src/manual/operating/kubernetes.md', 'cert-manager'));
      const chart = await renderChart({ tls }, 'logs');
      await api.validate(chart, 6);
      const pods = '*.logs-nodes.default.svc.cluster.local';
      const others = ['logs.default.svc', 'logs.default.svc.cluster.local', 'varve.example.com'];
      deepStrictEqual(
        objectsOf(chart, 'Certificate').map(({ spec }) => [
          ...[spec.secretName, spec.commonName, spec.issuerRef.name],
          ...spec.dnsNames,
        ]),
        [
          ['varve-peer', 'varve-peer', 'varve-nodes', pods],
          ['varve-server', 'varve-server', 'varve-clients', pods, ...others],
        ],
      );
      const withIssuer = (serverIssuer: object) =>
        renderChart({ tls: { certManager: { ...tls.certManager, serverIssuer } } });
      await rejects(withIssuer({ name: 'varve-nodes' }), /are the same/);
      await rejects(withIssuer({}), /serverIssuer.name must name/);
      await rejects(renderChart({ tls: { ...tls, enabled: false } }), /needs tls.enabled/);
    },
    'the chart refuses values that cannot work': async () => {
      await rejects(renderChart({ backup: { destination: '/backups/a' } }), /backup.claimName/);
      await rejects(renderChart({ standby: { source: '/backups/a' } }), /standby.claimName/);
      await rejects(
        renderChart({ access: { enabled: true }, tls: { enabled: false } }),
        /needs tls.enabled/,
      );
      await rejects(renderChart({ replicas: 2 }), /voters is 3/);
      await rejects(renderChart({ settings: { num: { partitions: 3 } } }), /is nested/);
    },
  },
};

export const systemdSuite: Suite<AsyncDisposable> = {
  name: 'systemd unit',
  async prepare() {
    if (await succeeds(execute('systemd-analyze', ['--version'])))
      return new AsyncDisposableStack();
    throw new MissingToolchainError('there is no systemd-analyze');
  },
  checks: {
    'systemd knows each line, and rates the exposure at most 2 of 10': async () => {
      for (const name of ['varve', 'varve@', 'varve-backup', 'varve-standby']) {
        const unit = deployPath(`systemd/${name}.service`);
        // An unknown line is only a warning, and other units of the machine may have warnings, too.
        const said = await execute('sh', ['-c', 'systemd-analyze verify "$0" 2>&1', unit]);
        deepStrictEqual(said.match(/.*varve(-\w+|@\w*)?\.service.*/g), null);
        await execute('systemd-analyze', ['security', '--offline=true', '--threshold=20', unit]);
      }
    },
  },
};
