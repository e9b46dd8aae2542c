import { GROUPS_TOPIC, SCHEDULED_TOPIC, TRANSACTIONS_TOPIC } from './image.ts';
import { QUEUE_STATE_TOPIC, queueOfRedriveTopic } from './queues.ts';

const CONTENTS: ReadonlyMap<string, string> = new Map([
  [GROUPS_TOPIC, 'the offsets of all consumer groups'],
  [QUEUE_STATE_TOPIC, 'the marks by which all queues know their finished jobs'],
  [SCHEDULED_TOPIC, 'all scheduled records that still wait'],
  [TRANSACTIONS_TOPIC, 'all transactional ids, whose open transactions would hang'],
]);

/** What is lost with an internal topic. Undefined for any other. */
export function lossOfInternalTopic(name: string): string | undefined {
  const queue = queueOfRedriveTopic(name);
  const content = queue
    ? `the only copies of the redriven jobs of queue ${queue}`
    : CONTENTS.get(name);
  return content && `${name} is an internal topic, and holds ${content}`;
}
