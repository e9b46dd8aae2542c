import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { JobPartition, JobService } from '../../../base/rpc/generated/varve/v1/job.ts';
import { onGroup } from '../../../core/broker/use-cases/rights.ts';
import type { FeatureUseCases } from '../../feature-services.ts';
import { listJobs } from '../broker/job-list.ts';
import { dropJobs, retryJobs } from '../broker/job-steering.ts';
import { toWorkOn } from './queues.ts';

/**
 * The use cases of unfinished jobs; `job.proto` documents them. Whoever may work on a queue sees
 * its jobs and can end them anyway, so that right is enough.
 */
export type JobUseCases = JobService;

const needs = ({ place }: { readonly place?: JobPartition | undefined }) =>
  toWorkOn(place?.queue ?? '');

function placeOf({ place }: { readonly place?: JobPartition | undefined }): JobPartition {
  if (place === undefined) throw new ApiError(Errors.INVALID_REQUEST, 'name a place');
  return place;
}

export const jobUseCases: FeatureUseCases<JobUseCases> = {
  listJobs: {
    needs,
    async run({ queues, listings, caller }, request) {
      const place = placeOf(request);
      const list = () =>
        listJobs(queues.viewAt(place), queues.workersOf(place.queue), request, queues.nowMs());
      return await listings.run(list, caller.signal);
    },
  },
  retryJobs: {
    needs,
    changes: ({ place, offsets, all }) => [{ ...place, offsets: offsets.join(), all }],
    run: async (context, request) =>
      await retryJobs(context.queues.viewAt(placeOf(request)), request),
  },
  dropJobs: {
    needs,
    changes: ({ place, offsets }) => [{ ...place, offsets: offsets.join() }],
    run: async (context, request) =>
      await dropJobs(context.queues.partitionAt(placeOf(request)), request),
  },
  listWorkers: {
    needs: ({ queue }) => [onGroup('Describe', queue)],
    run: async ({ queues }, { queue }) => ({
      workers: queues
        .workersOf(queue)
        .map((worker) => ({ ...worker.identity, running: [...worker.heldJobs()].length })),
    }),
  },
};
