import type { Operation } from '../../../base/model/acl.ts';
import type { AdminService } from '../../../base/rpc/generated/varve/v1/admin.ts';
import { type Needs, onGroup, onTopic } from '../../../core/broker/use-cases/rights.ts';
import { redriveTopicOf } from '../../../core/metadata/queues.ts';
import type { FeatureUseCases } from '../../feature-services.ts';

/** The use cases of dead letters. `admin.proto` documents them. */
export type DeadLetterUseCases = Pick<
  AdminService,
  'listDeadLetters' | 'countDeadLetters' | 'redriveDeadLetters' | 'discardDeadLetters'
>;

/** Whoever may describe a queue may learn the name of its dead letters. */
const onDeadLettersOf = (queue: string, ...operations: Operation[]): Needs => [
  onGroup('Describe', queue),
  ({ queues }) => {
    const topic = queues.get(queue)?.deadLetters;
    return topic === undefined ? [] : operations.map((operation) => onTopic(operation, topic));
  },
];

/** Each needs what a client would need to do the same with the topics themselves. */
export const deadLetterUseCases: FeatureUseCases<DeadLetterUseCases> = {
  listDeadLetters: {
    needs: ({ name }) => onDeadLettersOf(name, 'Read'),
    run: ({ deadLetters, listings, caller }, request) =>
      listings.run(() => deadLetters.calls.list(request), caller.signal),
  },
  countDeadLetters: {
    needs: ({ name }) => onDeadLettersOf(name, 'Describe'),
    run: ({ deadLetters }, { name }) => deadLetters.calls.count(name),
  },
  redriveDeadLetters: {
    needs: ({ name }) => [
      ...onDeadLettersOf(name, 'Read', 'Delete'),
      onTopic('Write', redriveTopicOf(name)),
    ],
    changes: ({ name, ids }) => [{ queue: name, ids }],
    run: ({ deadLetters, caller }, request) =>
      deadLetters.calls.settle(request, false, caller.signal),
  },
  discardDeadLetters: {
    needs: ({ name }) => onDeadLettersOf(name, 'Delete'),
    changes: ({ name, ids }) => [{ queue: name, ids }],
    run: async ({ deadLetters, caller }, request) => ({
      count: (await deadLetters.calls.settle(request, true, caller.signal)).count,
    }),
  },
};
