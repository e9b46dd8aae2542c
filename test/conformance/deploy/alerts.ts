import { deepStrictEqual, rejects } from 'node:assert/strict';
import {
  appendFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statfsSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { parse } from 'yaml';
import { parseAddress } from '../../../src/base/rpc/address.ts';
import { backupMethods } from '../../../src/base/rpc/api/services.ts';
import { channelsOf } from '../../../src/client/client.ts';
import {
  type Client,
  connect as connectClient,
  type Transaction,
} from '../../../src/client/main.ts';
import { issue } from '../../support/certificates.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../../support/cluster-processes.ts';
import { readPage } from '../../support/examples.ts';
import { metricsOf } from '../../support/processes.ts';
import { MissingToolchainError, type Suite } from '../check.ts';
import { execute } from '../command.ts';
import { FragileDisk } from '../outages/fragile-disk.ts';
import { Recording } from './recording.ts';
import {
  deployFile,
  deployPath,
  get,
  makeCertificates,
  owning,
  promtool,
  succeeds,
} from './tools.ts';

const FILE_HANDLES = 600;
/** Longer than any alert waits. */
const MINUTES = 20;

/** Three nodes on a small disk of their own. Topic `single` has one replica, and `t` has three. */
interface Scene extends AsyncDisposable {
  readonly folder: string;
  readonly cluster: ClusterProcesses;
  readonly client: Client;
  /** The node that holds `single`. */
  readonly holder: number;
  /** The alerts that have fired for their trouble. */
  readonly proven: Set<string>;
  send(topic: string, value?: string): Promise<unknown>;
}

async function prepare(folder: string): Promise<Scene> {
  if (process.getuid?.() !== 0) {
    throw new MissingToolchainError('only root can mount a disk that can be filled and frozen');
  }
  await promtool('--version');
  await using stack = new AsyncDisposableStack();
  await makeCertificates(folder, ['localhost']);
  mkdirSync(`${folder}/audit`);
  mkdirSync(`${folder}/bucket`);
  const settings = [
    ...['log.flush.stall.ms=3000', 'log.tail.cache.bytes=0', 'group.lag.interval.ms=100'],
    ...['offsets.topic.num.partitions=1', `peer.tls.ca.file=${folder}/peer/ca.crt`],
    ...['transaction.max.timeout.ms=10000', 'state.heap.bytes=4MiB'],
    ...[`remote.storage.url=${folder}/bucket`, 'remote.storage.delete.delay.ms=1s'],
    'remote.log.manager.task.interval.ms=100',
    `access.audit.file=${folder}/audit/log`,
    ...[`peer.tls.cert.file=${folder}/peer/tls.crt`, `peer.tls.key.file=${folder}/peer/tls.key`],
  ].flatMap((setting) => ['--set', setting]);
  const cluster = stack.use(
    await ClusterProcesses.prepared([1, 2, 3], ...settings, ...LONG_SESSIONS),
  );
  stack.use(await FragileDisk.mounted(`${folder}/disk`, cluster.folder.path));
  // The nodes end before their disk is unmounted.
  for (const node of cluster.nodes.values()) {
    stack.use(node).prefix = ['prlimit', `--nofile=${FILE_HANDLES}`];
  }
  await cluster.start(1, 2, 3);
  const client = stack.use(await cluster.connect());
  const admin = client.admin();
  await admin.createTopic({ name: 't', configs: { 'max.message.bytes': '100000' } });
  await admin.createTopic({ name: 'single', replicationFactor: 1 });
  const holder = (await admin.describeTopic('single')).partitions[0]!.leaderId;
  const producer = client.producer({ value: 'string' });
  const send = (topic: string, value = 'x') => producer.send({ topic, value });
  return owning(stack, { folder, cluster, client, holder, send, proven: new Set<string>() });
}

/** Records the cluster until these alerts have fired. `each` keeps the trouble going. */
async function expectAlerts(
  scene: Scene,
  names: readonly string[],
  each?: (minute: number) => unknown,
): Promise<Recording> {
  const recording = new Recording(scene.cluster, scene.folder);
  await until(`${names} fire`, async () => {
    await recording.record(MINUTES, each);
    const fired = await recording.fired();
    return names.every((name) => fired.includes(name));
  });
  for (const name of names) scene.proven.add(name);
  return recording;
}

/** For an alert that takes too long to fire in a real cluster. */
async function expectTimelines(
  folder: string,
  name: string,
  timelines: readonly { series: string; values: string; firesByMinute: Record<number, boolean> }[],
): Promise<void> {
  const tests = timelines.map(({ series, values, firesByMinute }) => ({
    interval: '1m',
    input_series: [{ series, values }],
    promql_expr_test: Object.entries(firesByMinute).map(([minute, fires]) => ({
      expr: `count(ALERTS{alertname="${name}",alertstate="firing"})`,
      eval_time: `${minute}m`,
      exp_samples: fires ? [{ labels: '{}', value: 1 }] : [],
    })),
  }));
  const rules = [deployPath('prometheus/alerts.yaml')];
  writeFileSync(`${folder}/${name}.json`, JSON.stringify({ rule_files: rules, tests }));
  await promtool('test', 'rules', `${folder}/${name}.json`);
}

/** Leaves this share of the disk free. */
async function fillDisk(path: string, freeShare: number): Promise<Disposable> {
  const { bavail, blocks, bsize } = statfsSync(path);
  const file = `${path}/filler-${freeShare}`;
  await execute('fallocate', ['-l', `${Math.floor(bavail - blocks * freeShare) * bsize}`, file]);
  return { [Symbol.dispose]: () => rmSync(file) };
}

const sendTooLarge = (scene: Scene) => rejects(scene.send('t', 'x'.repeat(200_000)));

/** Checks run in this order, and the last ones leave the cluster broken. */
export const alertSuite: Suite<Scene> = {
  name: 'alerts',
  prepare,
  checks: {
    'promtool accepts the scrape settings and the rules': async ({ folder }) => {
      const { scrape_configs } = parse(deployFile('prometheus/kubernetes.yaml'));
      // Debian builds Prometheus without the discovery of pods.
      delete scrape_configs[0].kubernetes_sd_configs;
      const ofPods = `${folder}/pods.json`;
      writeFileSync(ofPods, JSON.stringify({ scrape_configs }));
      await promtool('check', 'config', deployPath('prometheus/prometheus.yaml'), ofPods);
    },
    'a healthy cluster with a producer and a group raises no alert': async (scene) => {
      const recording = new Recording(scene.cluster, scene.folder);
      await scene.send('t');
      let minutes = 0;
      for await (const _ of scene.client.consumer({
        group: 'g',
        topics: ['t'],
        from: 'earliest',
      })) {
        await recording.record(1, () => scene.send('t'));
        if (++minutes === 2 * MINUTES) break;
      }
      deepStrictEqual(await recording.fired(), []);
    },
    'a group that has stopped reading': async (scene) => {
      await Promise.all(Array.from({ length: 2_000 }, () => scene.send('t')));
      await expectAlerts(scene, ['VarveGroupFallingBehind']);
    },
    'a queue whose old jobs mostly fail, and that then loses its workers and dead letters': async (
      scene,
    ) => {
      const { client } = scene;
      const admin = client.admin();
      await admin.createTopic({ name: 'jobs', configs: { 'retention.ms': 3_600_000 } });
      await admin.createQueue('q', { topics: ['jobs'] });
      const producer = client.producer({ value: 'string' });
      const timestampMs = Date.now() - 7_200_000;
      const send = (values: readonly string[]) =>
        producer.sendBatch(values.map((value) => ({ topic: 'jobs', value, timestampMs })));
      const queue = client.queue('q', { value: 'string' });
      const working = queue.run((job) => (job.value === 'bad' ? job.reject('bad') : undefined));
      const named = (...names: string[]): string[] => names.map((name) => `VarveQueue${name}`);
      await expectAlerts(scene, named('Slow', 'Failing', 'DeadLetters'), () =>
        send(['good', 'bad', 'bad']),
      );
      await admin.deleteTopic('q.dead-letters');
      await send(['bad']);
      await until('a job is dying', async () => (await admin.describeQueue('q')).retrying > 0);
      await Promise.all([queue.close(), working]);
      await send(Array(4_000).fill('good'));
      await expectAlerts(scene, named('FallingBehind', 'JobOld', 'HeldUp', 'HoldsRetention'));
      await admin.pauseQueue('q');
      await expectAlerts(scene, named('Paused'));
      await admin.deleteQueue('q', { force: true });
    },
    'more postponed jobs than fit into memory': async (scene) => {
      const { client } = scene;
      await client.admin().createTopic({ name: 'many' });
      await client.admin().createQueue('many', { topics: ['many'] });
      await client.producer().sendBatch(Array(30_000).fill({ topic: 'many', value: null }));
      const queue = client.queue('many');
      const working = queue.run({ concurrency: 500 }, (job) => job.retry({ delayMs: 3_600_000 }));
      await expectAlerts(scene, ['VarveMemoryLow']);
      await Promise.all([queue.close(), working]);
      await client.admin().deleteQueue('many', { force: true });
    },
    'records that are too large': async (scene) => {
      await expectAlerts(scene, ['VarveProduceErrors'], () => sendTooLarge(scene));
    },
    'a scheduled record whose topic takes no more': async (scene) => {
      const admin = scene.client.admin();
      await admin.createTopic({ name: 'later' });
      await scene.client
        .producer()
        .schedule({ topic: 'later', value: new Uint8Array(2_000), delayMs: 2_000 });
      await admin.alterConfigs([{ name: 'later', set: { 'max.message.bytes': 1_000 } }]);
      await expectAlerts(scene, ['VarveSchedulesLate'], (minute) => minute === 1 && sleep(3_000));
      await admin.deleteTopic('later');
    },
    'a backup of two days ago, until the next one': async (scene) => {
      const old = { timeMs: Date.now() - 48 * 3_600_000 };
      await channelsOf(scene.client).callAny(backupMethods.noteBackup, old, { timeoutMs: 30_000 });
      await expectAlerts(scene, ['VarveBackupTooOld']);
      await scene.cluster.ask(1, 'backup', 'create', `${scene.folder}/backups`);
      const recording = new Recording(scene.cluster, scene.folder);
      await recording.record(MINUTES);
      deepStrictEqual((await recording.fired()).includes('VarveBackupTooOld'), false);
    },
    'a standby whose last backup is old, until a recent one': async (scene) => {
      await using cluster = await ClusterProcesses.started([1]);
      await using client = await cluster.connect();
      const apply = (expectedRevision: string, revision: string, appliedMs: number) => {
        const ids = { revision, originalId: 'other', backup: '', promotion: '' };
        const standby = { ...ids, appliedMs, maxAgeMs: 3_600_000, isPromoted: false, configs: {} };
        const request = { expectedRevision, standby, steps: [] };
        return channelsOf(client).callAny(backupMethods.changeStandby, request, {
          timeoutMs: 30_000,
        });
      };
      await apply('', 'old', Date.now() - 2 * 3_600_000);
      await expectAlerts({ ...scene, cluster }, ['VarveStandbyBehind']);
      await apply('old', 'recent', Date.now());
      const recording = new Recording(cluster, scene.folder);
      await recording.record(MINUTES);
      deepStrictEqual((await recording.fired()).includes('VarveStandbyBehind'), false);
    },
    'frequent backups that stop, but not a few by hand': async ({ folder }) => {
      const series = 'varve_backup_last_timestamp_seconds{varve_cluster="main"}';
      await expectTimelines(folder, 'VarveBackupTooOld', [
        {
          series,
          values: '0+60x70 4200x1600',
          firesByMinute: { 73: false, 76: true, 1500: true, 1632: true },
        },
        { series, values: '0+60x5 300x1600', firesByMinute: { 1500: false, 1570: true } },
      ]);
    },
    'a bucket that has lost objects, refuses uploads, or has another owner': async (scene) => {
      const admin = scene.client.admin();
      const bucket = `${scene.folder}/bucket`;
      const configs = { 'remote.storage.enable': true, 'segment.ms': 100, 'local.retention.ms': 0 };
      const { topicId } = await admin.createTopic({ name: 'old', configs });
      await scene.send('old');
      await until('the record is evicted', async () =>
        (await admin.describeTiers()).partitions.some(({ evictedTo }) => evictedTo > 0),
      );
      renameSync(`${bucket}/tiers/${topicId}`, `${bucket}/lost`);
      await expectAlerts(scene, ['VarveObjectsDamaged'], () =>
        admin.verifyTier({ topic: 'old', partition: 0 }),
      );
      // A file in the place of the topic's folder refuses its uploads.
      writeFileSync(`${bucket}/tiers/${topicId}`, '');
      await scene.send('old');
      await expectAlerts(scene, ['VarveTierWorkFailing']);
      rmSync(`${bucket}/tiers/${topicId}`);
      writeFileSync(`${bucket}/tiers/owner/000001000000-${'x'.repeat(22)}.claim`, '');
      await expectAlerts(scene, ['VarveBucketBlocked']);
      await admin.adoptBucket({ force: true });
      await admin.deleteTopic('old', { purge: true });
    },
    'a lifecycle rule that comes and goes': async ({ folder, proven }) => {
      const timeline = {
        series: 'varve_tier_expiry_timestamp_seconds{varve_cluster="main"}',
        values: '0x4 2000000000x4 0x5',
        firesByMinute: { 3: false, 6: true, 12: false },
      };
      await expectTimelines(folder, 'VarveObjectsExpiring', [timeline]);
      proven.add('VarveObjectsExpiring');
    },
    'an upload that waits for 20 minutes': async ({ folder, proven }) => {
      const timeline = {
        series: 'varve_tier_upload_lag_seconds',
        values: '0+60x30 0x5',
        firesByMinute: { 19: false, 22: true, 33: false },
      };
      await expectTimelines(folder, 'VarveUploadsBehind', [timeline]);
      proven.add('VarveUploadsBehind');
    },
    'a transaction whose coordinator has lost its state': async (scene) => {
      const admin = scene.client.admin();
      await admin.createTopic({ name: 'torn' });
      const producer = scene.client.producer({
        transactionalId: 'lost',
        transactionTimeoutMs: 10_000,
      });
      const lose = async (tx: Transaction): Promise<never> => {
        await tx.send({ topic: 'torn', value: 'x' });
        await admin.deleteTopic('__transaction_state', { force: true });
        throw new Error('gone');
      };
      await rejects(producer.transaction(lose));
      await expectAlerts(
        scene,
        ['VarveTransactionOverdue'],
        (minute) => minute === 1 && sleep(10_000),
      );
      await admin.deleteTopic('torn');
    },
    'each panel of the dashboard has data': async ({ cluster, folder }) => {
      const recording = new Recording(cluster, folder);
      await recording.record(3);
      const dashboard = deployFile('grafana/varve.json')
        .replaceAll('$cluster', 'main')
        .replaceAll('$__rate_interval', '5m');
      const panels: { targets?: { expr: string }[] }[] = JSON.parse(dashboard).panels;
      await recording.answers(
        panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr)),
      );
    },
    'a client that speaks the wrong protocol': async (scene) => {
      const url = `http://${scene.cluster.node(1).address}`;
      await expectAlerts(scene, ['VarveClientsRefused'], () => rejects(get(url)));
    },
    'a wrong password, and an audit log whose folder is gone': async (scene) => {
      await scene.client.admin().createUser('ann', 'right');
      rmSync(`${scene.folder}/audit`, { recursive: true });
      const brokers = [scene.cluster.node(1).address];
      await expectAlerts(scene, ['VarveLoginsFailing', 'VarveAuditLogIncomplete'], (minute) =>
        Promise.all([
          rejects(connectClient({ brokers, auth: { username: 'ann', password: 'wrong' } })),
          scene.client.admin().createUser(`user-${minute}`, 'right'),
        ]),
      );
      mkdirSync(`${scene.folder}/audit`);
    },
    'too many connections': async (scene) => {
      const { kafkaAddress, pid } = scene.cluster.node(1);
      using sockets = new DisposableStack();
      for (let open = readdirSync(`/proc/${pid}/fd`).length; open < 0.9 * FILE_HANDLES; open++) {
        sockets.adopt(
          connect(parseAddress(kafkaAddress)).on('error', () => {}),
          (socket) => socket.destroy(),
        );
      }
      await expectAlerts(scene, ['VarveFileHandlesLow']);
    },
    'a certificate that expires in a week': async (scene) => {
      await makeCertificates(scene.folder, ['localhost'], 7);
      process.kill(scene.cluster.node(1).pid, 'SIGHUP');
      await expectAlerts(scene, ['VarveCertificateExpiring']);
    },
    'an authority that expires in three weeks': async (scene) => {
      const { cert } = issue({ subject: ['CN=old'], isAuthority: true, valid: [-1, 21] });
      appendFileSync(`${scene.folder}/peer/ca.crt`, cert);
      process.kill(scene.cluster.node(1).pid, 'SIGHUP');
      await expectAlerts(scene, ['VarveAuthorityExpiring']);
    },
    'a leader of the metadata that changes all the time': async (scene) => {
      await expectAlerts(scene, ['VarveFrequentElections'], (minute) =>
        succeeds(scene.client.admin().transferLeadership(1 + (minute % 3))),
      );
    },
    'a follower that keeps standing still': async (scene) => {
      const { leaderId } = (await scene.client.admin().describeTopic('t')).partitions[0]!;
      const follower = 1 + (leaderId % 3);
      await expectAlerts(scene, ['VarveEventLoopBlocked', 'VarveProduceSlow'], async (minute) => {
        if (minute % 3 !== 0) return;
        scene.cluster.signal(follower, 'SIGSTOP');
        const resumed = sleep(700).then(() => scene.cluster.signal(follower, 'SIGCONT'));
        await Promise.all([scene.send('t'), resumed]);
        await sleep(30);
      });
    },
    'a disk that fills up': async (scene) => {
      using _most = await fillDisk(scene.cluster.folder.path, 0.1);
      const recording = await expectAlerts(scene, ['VarveDiskLow']);
      deepStrictEqual((await recording.fired()).includes('VarveDiskFull'), false);
      using _rest = await fillDisk(scene.cluster.folder.path, 0.005);
      await expectAlerts(scene, ['VarveDiskFull']);
    },
    'a disk that hangs': async (scene) => {
      const { path } = scene.cluster.folder;
      await execute('fsfreeze', ['--freeze', path]);
      const alerted = expectAlerts(scene, ['VarveDiskStalled']);
      const thawed = alerted.finally(() => execute('fsfreeze', ['--unfreeze', path]));
      await Promise.all([thawed, scene.send('single')]);
    },
    'a bit that flips': async (scene) => {
      await scene.send('single');
      await expectAlerts(scene, ['VarveCorruptBatches'], async (minute) => {
        if (minute !== 1) return;
        const bytes = readFileSync(segmentOf(scene));
        bytes[65]! ^= 1;
        writeFileSync(segmentOf(scene), bytes, { flag: 'r+' });
        await rejects(
          Array.fromAsync(
            scene.client.consumer({ topics: ['single'], from: 'earliest', until: 'end' }),
          ),
        );
      });
    },
    'a node that is down': async (scene) => {
      await scene.cluster.node(scene.holder).stop();
      const ofPartitions = ['Offline', 'BelowMinimum', 'UnderReplicated'].map(
        (each) => `VarvePartitions${each}`,
      );
      await expectAlerts(scene, ['VarveNodeDown', 'VarveBrokerFenced', ...ofPartitions]);
    },
    'a segment that has lost its end': async (scene) => {
      truncateSync(segmentOf(scene), 10);
      await scene.cluster.start(scene.holder);
      await expectAlerts(scene, ['VarvePartitionDamaged', 'VarvePartitionsBlocked']);
    },
    'a lost majority': async (scene) => {
      await Promise.all([2, 3].map((id) => scene.cluster.node(id).kill()));
      await expectAlerts(scene, ['VarveNoController', 'VarveNodeNotReady']);
    },
    'each alert has fired above, and the manual names the real alerts and metrics': async (
      scene,
    ) => {
      const alerts = deployFile('prometheus/alerts.yaml').match(/(?<=alert: )\w+/g)!;
      deepStrictEqual(scene.proven, new Set(alerts));
      const manual =
        readPage('src/manual/operating/alerts.md') + readPage('src/manual/reference/metrics.md');
      deepStrictEqual(new Set(manual.match(/(?<=^\| `)Varve\w+/gm)), new Set(alerts));
      const metrics = await metricsOf(scene.cluster.node(1));
      const named = manual.match(/varve_(?!cluster)\w+/g)!;
      deepStrictEqual(
        named.filter((name) => !metrics.includes(`# TYPE ${name} `)),
        [],
      );
    },
  },
};

const segmentOf = ({ cluster, holder }: Scene): string =>
  `${cluster.dataDir(holder)}/single-0/${'0'.repeat(20)}.log`;
