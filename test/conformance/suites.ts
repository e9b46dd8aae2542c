import { anyLanguageSuite } from './any-language/suite.ts';
import { backupSuite, lostSiteSuite } from './backup.ts';
import { type Result, runSuite, type Suite } from './check.ts';
import { consoleSuite } from './console/suite.ts';
import { alertSuite } from './deploy/alerts.ts';
import { containerSuite } from './deploy/containers.ts';
import { haproxySuite } from './deploy/haproxy.ts';
import { kubernetesSuite, systemdSuite } from './deploy/manifests.ts';
import { manualSuite } from './deploy/manual.ts';
import { oneAddressSuite } from './deploy/one-address.ts';
import { podUpdateSuite } from './deploy/pod-updates.ts';
import { publicFeedSuite } from './deploy/public-feed.ts';
import { securitySuite } from './deploy/security.ts';
import { celerySuite } from './examples/celery.ts';
import { exampleSuite } from './examples/commands.ts';
import { apicurioSuite, schemaRegistrySuite } from './examples/schema-registry.ts';
import { handlerSuite } from './handlers/suite.ts';
import { fetchSessionSuite } from './kafka/access/fetch-sessions.ts';
import { accessSuite } from './kafka/access/suite.ts';
import { besideKafkaSuite } from './kafka/beside-kafka/suite.ts';
import { CLIENTS } from './kafka/clients.ts';
import { clusterSuite } from './kafka/cluster/cluster-suite.ts';
import { copiedStoreSuite } from './kafka/copied-store.ts';
import { copySuite } from './kafka/disk/copy-suite.ts';
import { dumpSuite } from './kafka/disk/dump-suite.ts';
import { exchangeSuite } from './kafka/disk/exchange-suite.ts';
import { eventStoreSuite } from './kafka/event-store.ts';
import { kafkaGoSuite } from './kafka/go/suite.ts';
import { groupRulesSuite } from './kafka/group-rules/suite.ts';
import { runKafkaImport } from './kafka/import/suite.ts';
import { partitionerSuite } from './kafka/partitioners.ts';
import { recordErrorSuite } from './kafka/record-errors.ts';
import { schemaSuite } from './kafka/schemas.ts';
import { shareClusterSuite, shareSuite } from './kafka/share/suite.ts';
import { runKafkaClients } from './kafka/suite.ts';
import { compressedTopicSuite } from './kafka/transactions/compressed-topics.ts';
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
import { shopDeploySuite } from './postgres/deploy-suite.ts';
import { databaseErrorSuite } from './postgres/errors-suite.ts';
import { postgresImportSuite } from './postgres/import-suite.ts';
import { postgresSuite } from './postgres/manual-suite.ts';
import { outboxSuite } from './postgres/outbox-suite.ts';
import { repairSuite } from './postgres/repair-suite.ts';
import { shopSuite } from './postgres/shop-suite.ts';
import { webhooksSuite } from './postgres/webhooks-suite.ts';
import { pythonSuite } from './python.ts';
import { queueSuite } from './queue/suite.ts';
import {
  cephSuite,
  rcloneDrills,
  rcloneSuite,
  versionedMinioDrills,
  versionedMinioSuite,
} from './s3-servers.ts';
import { tierSuite } from './tiers/suite.ts';
import { wineSuite } from './wine/suite.ts';

type Run = (folder: string) => Promise<Result[]>;

const of =
  <Prepared extends AsyncDisposable>(suite: Suite<Prepared>): Run =>
  (folder) =>
    runSuite(suite, folder);

/** Kafka's own, one of librdkafka, and one for Node. */
const MAIN_CLIENTS = ['java', 'tools', 'confluent-kafka', 'kafkajs'];

const clients =
  (ids: readonly string[]): Run =>
  () =>
    runKafkaClients({ server: undefined, ids, writesTable: false });

/** The suites of one list run in turn. The lists run side by side, as most suites wait a lot. */
export const SUITES: readonly Readonly<Record<string, Run>>[] = [
  // A new mount namespace would hold on to the disk of another suite, so all that need root are here.
  {
    containers: of(containerSuite),
    alerts: of(alertSuite),
    'cut-networks': of(cutNetworkSuite),
    'power-cuts': of(powerCutSuite),
    pipeline: of(pipelineSuite),
    handlers: of(handlerSuite),
    kubernetes: of(kubernetesSuite),
    systemd: of(systemdSuite),
    security: of(securitySuite),
    manual: of(manualSuite),
    'one-address': of(oneAddressSuite),
    haproxy: of(haproxySuite),
    'pod-updates': of(podUpdateSuite),
    console: of(consoleSuite),
    python: of(pythonSuite),
    'any-language': of(anyLanguageSuite),
    'public-feed': of(publicFeedSuite),
    examples: of(exampleSuite),
    'schema-registry': of(schemaRegistrySuite),
    celery: of(celerySuite),
    postgres: of(postgresSuite),
    'read-model-repair': of(repairSuite),
    'postgres-import': of(postgresImportSuite),
    'database-errors': of(databaseErrorSuite),
    outbox: of(outboxSuite),
    webhooks: of(webhooksSuite),
    shop: of(shopSuite),
    'shop-deploys': of(shopDeploySuite),
    'kafka-go': of(kafkaGoSuite),
    's3-minio': of(versionedMinioSuite),
    's3-rclone': of(rcloneSuite),
    's3-minio-drills': of(versionedMinioDrills),
    's3-rclone-drills': of(rcloneDrills),
    's3-ceph': of(cephSuite),
    backup: of(backupSuite),
    tiers: of(tierSuite({ diskMb: 128, isEncrypted: true })),
    'tiers-large': of(tierSuite({ diskMb: 2_000, isEncrypted: false })),
    queue: of(queueSuite),
    'lost-site': of(lostSiteSuite),
    wine: of(wineSuite),
  },
  // These share the installations of Kafka and Maven.
  {
    clients: clients(MAIN_CLIENTS),
    'more-clients': clients(CLIENTS.map(({ id }) => id).filter((id) => !MAIN_CLIENTS.includes(id))),
    apicurio: of(apicurioSuite),
    schemas: of(schemaSuite),
    'record-errors': of(recordErrorSuite),
    partitioners: of(partitionerSuite),
    exchange: of(exchangeSuite),
    copy: of(copySuite),
    dump: of(dumpSuite),
    'group-rules': of(groupRulesSuite),
    access: of(accessSuite),
    'fetch-sessions': of(fetchSessionSuite),
    'beside-kafka': of(besideKafkaSuite),
    'kafka-import': runKafkaImport,
    cluster: of(clusterSuite),
    'event-store': of(eventStoreSuite),
    'copied-store': of(copiedStoreSuite),
    share: of(shareSuite),
    'share-cluster': of(shareClusterSuite),
    transactions: of(transactionSuite),
    'transactions-cluster': of(transactionClusterSuite),
    'compressed-topics': of(compressedTopicSuite),
    'frameworks-alone': of(frameworkSuite),
    flink: of(flinkSuite([1])),
    'flink-cluster': of(flinkSuite([1, 2, 3])),
    'franz-go-etl': of(franzGoSuite([1])),
    'franz-go-etl-cluster': of(franzGoSuite([1, 2, 3])),
  },
];

/** These take long, and run only with `--long` or when `--suite` names them. */
export const LONG: readonly string[] = [
  'containers',
  'alerts',
  'cut-networks',
  's3-minio-drills',
  's3-rclone-drills',
  's3-ceph',
  'backup',
  'tiers',
  'more-clients',
  'group-rules',
  'access',
  'fetch-sessions',
  'copied-store',
  'pipeline',
  'handlers',
  'queue',
  'database-errors',
  'apicurio',
  'webhooks',
  'shop',
  'shop-deploys',
  'copy',
  'beside-kafka',
  'kafka-import',
  'event-store',
  'share-cluster',
  'transactions-cluster',
  'compressed-topics',
  'lost-site',
  'tiers-large',
  'frameworks-alone',
  'flink',
  'flink-cluster',
  'franz-go-etl',
  'franz-go-etl-cluster',
  'wine',
];
