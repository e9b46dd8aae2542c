import { accessSuite } from './access/access-suite.ts';
import { clientSuite } from './client/client-suite.ts';
import { clusterSuite } from './cluster/cluster-suite.ts';
import { copySuite } from './copies/copy-suite.ts';
import { deploySuite } from './deploys/deploy-suite.ts';
import { keysSuite } from './keys/keys-suite.ts';
import { movesSuite } from './moves/moves-suite.ts';
import { queuesSuite } from './queues/queues-suite.ts';
import { quorumSuite } from './quorum/quorum-suite.ts';
import { readerSuite } from './readers/reader-suite.ts';
import { repairSuite } from './repair/repair-suite.ts';
import { restoreSuite } from './restores/restore-suite.ts';
import { schedulesSuite } from './schedules/schedules-suite.ts';
import { tenantSuite } from './tenants/tenant-suite.ts';
import { tiersSuite } from './tiers/tiers-suite.ts';
import { transactionsSuite } from './transactions/transactions-suite.ts';
import { wholeSuite } from './whole/whole-suite.ts';

const SUITES = [
  accessSuite,
  clientSuite,
  clusterSuite,
  copySuite,
  deploySuite,
  keysSuite,
  movesSuite,
  queuesSuite,
  quorumSuite,
  readerSuite,
  repairSuite,
  restoreSuite,
  schedulesSuite,
  tenantSuite,
  tiersSuite,
  transactionsSuite,
  wholeSuite,
];

/** @throws Error if there is none */
export function suiteNamed(wanted: string) {
  const suite = SUITES.find(({ name }) => name === wanted);
  if (suite !== undefined) return suite;
  const names = SUITES.map(({ name }) => name).join(', ');
  throw new Error(`there is no suite ${wanted}, but ${names} and scale`);
}
