import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { backupSuite, lostSiteSuite } from './backup.ts';
import { type Result, runSuite, type Verdict } from './check.ts';
import { consoleSuite } from './console/suite.ts';
import { alertSuite } from './deploy/alerts.ts';
import { containerSuite } from './deploy/containers.ts';
import { kubernetesSuite, systemdSuite } from './deploy/manifests.ts';
import { manualSuite } from './deploy/manual.ts';
import { podUpdateSuite } from './deploy/pod-updates.ts';
import { securitySuite } from './deploy/security.ts';
import { celerySuite } from './examples/celery.ts';
import { exampleSuite } from './examples/commands.ts';
import { pythonExampleSuite } from './examples/python.ts';
import { accessSuite } from './kafka/access/suite.ts';
import { writeAdminMethods } from './kafka/admin/admin-methods.ts';
import { besideKafkaSuite } from './kafka/beside-kafka/suite.ts';
import { clusterSuite } from './kafka/cluster/cluster-suite.ts';
import { copySuite } from './kafka/disk/copy-suite.ts';
import { dumpSuite } from './kafka/disk/dump-suite.ts';
import { exchangeSuite } from './kafka/disk/exchange-suite.ts';
import { eventStoreSuite } from './kafka/event-store.ts';
import { kafkaGoSuite } from './kafka/go/suite.ts';
import { groupRulesSuite } from './kafka/group-rules/suite.ts';
import { schemaSuite } from './kafka/schemas.ts';
import { shareClusterSuite, shareSuite } from './kafka/share/suite.ts';
import { runKafkaClients } from './kafka/suite.ts';
import { flinkSuite } from './kafka/transactions/flink/suite.ts';
import { franzGoSuite } from './kafka/transactions/franz-go.ts';
import {
  frameworkSuite,
  transactionClusterSuite,
  transactionSuite,
} from './kafka/transactions/suite.ts';
import { cutNetworkSuite } from './outages/cut-networks.ts';
import { powerCutSuite } from './outages/power-cuts.ts';
import { pipelineSuite } from './pipeline/suite.ts';
import { pythonSuite } from './python.ts';
import { queueSuite } from './queue/suite.ts';

type Suites = Readonly<Record<string, (folder: string) => Promise<Result[]>>>;

/**
 * `npm run conformance [-- --suite ID … --client ID,… --server HOST:PORT|kafka --write-table
 * --results FILE | --admin-methods]`: what others wrote, against a broker of ours: stubs made from
 * `proto/` with the tools of other languages, the clients written for Kafka, Kafka's own
 * definitions of its messages, and files that it and we exchange; and clusters whose networks or
 * power are cut, which takes root. What a machine has no tools for is skipped, and said so. With
 * `--suite` only those suites run; with `--client` or `--server` only clients of Kafka: those
 * named, against that server, which may be an Apache Kafka that is started for it (`kafka`).
 * `--admin-methods` writes what becomes of every method of two admin libraries.
 */
const suites: Suites = {
  python: (folder) => runSuite(pythonSuite, folder),
  'python-examples': (folder) => runSuite(pythonExampleSuite, folder),
  examples: (folder) => runSuite(exampleSuite, folder),
  celery: (folder) => runSuite(celerySuite, folder),
  schemas: (folder) => runSuite(schemaSuite, folder),
  exchange: (folder) => runSuite(exchangeSuite, folder),
  copy: (folder) => runSuite(copySuite, folder),
  dump: (folder) => runSuite(dumpSuite, folder),
  kubernetes: (folder) => runSuite(kubernetesSuite, folder),
  systemd: (folder) => runSuite(systemdSuite, folder),
  containers: (folder) => runSuite(containerSuite, folder),
  alerts: (folder) => runSuite(alertSuite, folder),
  security: (folder) => runSuite(securitySuite, folder),
  manual: (folder) => runSuite(manualSuite, folder),
  'cut-networks': (folder) => runSuite(cutNetworkSuite, folder),
  'power-cuts': (folder) => runSuite(powerCutSuite, folder),
  console: (folder) => runSuite(consoleSuite, folder),
  'group-rules': (folder) => runSuite(groupRulesSuite, folder),
  'kafka-go': (folder) => runSuite(kafkaGoSuite, folder),
  'pod-updates': (folder) => runSuite(podUpdateSuite, folder),
  access: (folder) => runSuite(accessSuite, folder),
  'beside-kafka': (folder) => runSuite(besideKafkaSuite, folder),
  cluster: (folder) => runSuite(clusterSuite, folder),
  'event-store': (folder) => runSuite(eventStoreSuite, folder),
  share: (folder) => runSuite(shareSuite, folder),
  'share-cluster': (folder) => runSuite(shareClusterSuite, folder),
  transactions: (folder) => runSuite(transactionSuite, folder),
  'transactions-cluster': (folder) => runSuite(transactionClusterSuite, folder),
  backup: (folder) => runSuite(backupSuite, folder),
  queue: (folder) => runSuite(queueSuite, folder),
  pipeline: (folder) => runSuite(pipelineSuite, folder),
};

/** These take long, and run only when `--suite` names them. */
const namedSuites: Suites = {
  'lost-site': (folder) => runSuite(lostSiteSuite, folder),
  'frameworks-alone': (folder) => runSuite(frameworkSuite, folder),
  flink: (folder) => runSuite(flinkSuite([1]), folder),
  'flink-cluster': (folder) => runSuite(flinkSuite([1, 2, 3]), folder),
  'franz-go-etl': (folder) => runSuite(franzGoSuite([1]), folder),
  'franz-go-etl-cluster': (folder) => runSuite(franzGoSuite([1, 2, 3]), folder),
};

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      results: { type: 'string' },
      suite: { type: 'string', multiple: true },
      server: { type: 'string' },
      client: { type: 'string' },
      'write-table': { type: 'boolean', default: false },
      'admin-methods': { type: 'boolean', default: false },
    },
  });
  if (values['admin-methods']) {
    process.exitCode = (await writeAdminMethods()) === 0 ? 0 : 1;
    return;
  }
  // Java takes sources, and what it prints, for the text of the machine's language, which may be
  // ASCII.
  process.env['LC_ALL'] = 'C.UTF-8';
  const results: Result[] = [];
  const wantsClients = values.server !== undefined || values.client !== undefined;
  if (!wantsClients) results.push(...(await runSuites(values.suite ?? Object.keys(suites))));
  const ids = values.client?.split(',');
  const writesTable = values['write-table'];
  if (values.suite === undefined) {
    results.push(...(await runKafkaClients({ server: values.server, ids, writesTable })));
  }
  report(results);
  const count = (verdict: Verdict): number =>
    results.filter((result) => result.verdict === verdict).length;
  const counts = { passed: count('passed'), failed: count('failed'), skipped: count('skipped') };
  const failures = results.flatMap(({ suite, check, verdict, reason }) =>
    verdict === 'failed' ? [`${suite}: ${check}\n${reason}`] : [],
  );
  if (values.results !== undefined)
    writeFileSync(values.results, JSON.stringify({ ...counts, failures }));
  const skipped = counts.skipped === 0 ? '' : `, ${counts.skipped} SKIPPED`;
  console.log(`conformance: ${counts.passed} passed, ${counts.failed} failed${skipped}`);
  process.exitCode = counts.failed === 0 ? 0 : 1;
}

async function runSuites(ids: readonly string[]): Promise<Result[]> {
  const results: Result[] = [];
  const all = { ...suites, ...namedSuites };
  for (const id of ids) {
    const suite = all[id];
    if (suite === undefined) {
      throw new Error(`no suite ${id}; there are ${Object.keys(all).join(', ')}`);
    }
    const folder = mkdtempSync(join(tmpdir(), 'varve-conformance-'));
    const beganMs = performance.now();
    try {
      const own = await suite(folder);
      const failed = own.filter(({ verdict }) => verdict === 'failed');
      const seconds = Math.round((performance.now() - beganMs) / 1000);
      console.log(`${id}: ${own.length} checks in ${seconds} s, ${failed.length} failed`);
      report(failed);
      results.push(...own);
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  }
  return results;
}

function report(results: readonly Result[]): void {
  const width = Math.max(...results.map(({ suite }) => suite.length));
  let last: Result | undefined;
  for (const result of results) {
    const { suite, check, verdict, reason } = result;
    console.log(`${WORD[verdict].padEnd(7)}  ${suite.padEnd(width)}  ${check}`);
    // All checks of a suite are skipped for one reason, and neighbours often fail for one.
    const isNew = reason !== last?.reason || suite !== last.suite;
    if (reason !== '' && isNew) console.log(reason.replace(/^/gm, '         '));
    last = result;
  }
}

const WORD: Readonly<Record<Verdict, string>> = {
  passed: 'ok',
  failed: 'FAILED',
  skipped: 'SKIPPED',
  unsupported: '–',
};

main().catch((error: unknown) => {
  console.error(error);
  process.exitCode = 1;
});
