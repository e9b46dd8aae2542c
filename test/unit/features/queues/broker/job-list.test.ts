import { expect, test } from 'vitest';
import { listJobs } from '../../../../../src/features/queues/broker/job-list.ts';

test('a dropped job is not listed if the queue passes it while the page is read', async () => {
  const drops = new Map([[1, { offset: 1, leaderEpoch: 0 }]]);
  const partition = {
    jobs: { nextOffset: 0, drops, jobsFrom: () => [].values(), blocked: () => [] },
    source: { readableEnd: () => 3 },
    reader: { selector: { isJob: () => true } },
    gate: { checkOffers: async () => ({ erased: new Set() }) },
    demandBlocked() {},
    records: {
      async walkCommitted() {
        drops.delete(1);
        return { records: () => [0, 1, 2].map((offset) => ({ offset })), bytes: 0, nextOffset: 3 };
      },
      offerOf: (job) => ({ job, record: { key: null, value: null, headers: [] } }),
    },
  };
  const request = { state: 'JOB_STATE_WAITING', fromOffset: 0, limit: 10 } as const;
  const { jobs } = await listJobs(partition, [], request, 0);
  expect(jobs.map(({ sourceOffset }) => sourceOffset)).toEqual([0, 2]);
});
