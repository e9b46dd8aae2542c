import { expect, test } from 'vitest';
import {
  hangingIn,
  oldestOf,
  scanTransactions,
} from '../../../../src/client/admin/transaction-scan.ts';
import { transactionWorld } from '../transaction/transaction-world.ts';

/** `instead` replaces calls of the admin. */
async function surveyWorld(options = {}) {
  const world = await transactionWorld(1, options);
  const { admin, env, run } = world;
  const survey = (instead = {}) => {
    const asked = new Proxy(admin, { get: (_, name) => instead[name] ?? admin[name].bind(admin) });
    return run(scanTransactions(asked, env.clock.wallMs(), {}));
  };
  return { ...world, survey };
}

test('a transaction that ends between the two lists does not hang', async () => {
  const { survey, admin, leaveOpen, sleep } = await surveyWorld();
  await leaveOpen(1);
  async function listTransactions(options) {
    await admin.abortTransaction('slow');
    await sleep(100);
    return await admin.listTransactions(options);
  }
  expect(await survey({ listTransactions })).toMatchObject({ coordinated: [], stray: [] });
});

test('a transaction whose coordinator is down is not called hanging, and is not aborted', async () => {
  const { survey, cluster, leaveOpen, pass } = await surveyWorld({ nodes: 2 });
  await leaveOpen(1);
  await cluster.move('__transaction_state', 0, 2);
  await cluster.killNode(2);
  await pass(20_000);
  const found = await survey();
  expect(found).toMatchObject({
    stray: [{ isHanging: false, isOverdue: false }],
    doubt: expect.stringContaining('a partition of __transaction_state has no leader'),
  });
  expect(() => hangingIn(found, found.stray[0])).toThrow('could tear it');
  await pass(15 * 60_000);
  expect(oldestOf(await survey())).toMatchObject({ partition: 'out-0', isOverdue: true });
});

test('a caller who may not see all ids cannot tell that a transaction hangs', async () => {
  const { survey, leaveOpen } = await surveyWorld();
  await leaveOpen(1);
  expect(
    await survey({
      listTransactions: async () => ({ transactions: [], errors: [] }),
      explainAccess: async () => ({ allowed: false, mode: 'enforce' }),
      describeBrokerConfigs: () => Promise.reject(new Error('it would be denied')),
    }),
  ).toMatchObject({ stray: [{ isHanging: false }], doubt: expect.stringContaining('may not') });
});

test('an old transaction hangs although its producer has another one elsewhere', async () => {
  const { survey, admin, leaveOpen } = await surveyWorld();
  await leaveOpen(1);
  async function listOpenTransactions(options) {
    const [open] = (await admin.listOpenTransactions(options)).transactions;
    const old = { ...open, ageMs: 100_000 };
    return { transactions: [old, { ...old, topic: 'in' }], errors: [] };
  }
  expect(await survey({ listOpenTransactions })).toMatchObject({
    coordinated: [{ isOverdue: true, partitions: [{ topic: 'out' }] }],
    stray: [{ topic: 'in', isHanging: true }],
  });
});
