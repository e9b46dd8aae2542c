import { AcknowledgeType } from '../../../src/base/rpc/generated/varve/v1/queue.codec.ts';
import { ShareOutcome } from '../../../src/features/queues/broker/share/share-messages.ts';
import { hostOf } from '../../support/server-cluster.ts';
import type { BrokerWatch } from './broker-watch.ts';
import { type Delivery, TOPIC } from './queue-history.ts';
import type { ShareTap } from './share-wire.ts';

const OUTCOMES = new Map<number, { type: number; error: string }>([
  [ShareOutcome.accept, { type: AcknowledgeType.accept, error: '' }],
  [
    ShareOutcome.release,
    { type: AcknowledgeType.retry, error: 'the share consumer has released it' },
  ],
  [
    ShareOutcome.reject,
    { type: AcknowledgeType.reject, error: 'the share consumer has rejected it' },
  ],
]);

/** Writes the deliveries of one share session into the history. */
export function shareTap(id: number, watch: BrokerWatch): ShareTap {
  const { history } = watch;
  const byOffset = new Map<number, Delivery>();
  return ({ memberId: worker, partitions }) => {
    const [received, queue] = [watch.now(), watch.queueAt(id)];
    const ended = partitions[0]!.ranges.map(({ firstOffset, acknowledgeTypes: [type] }) => {
      const delivery = byOffset.get(firstOffset)!;
      delivery.outcome = { ...OUTCOMES.get(type!)!, delayMs: undefined, crashed: false, received };
      watch.note(delivery, `has outcome ${delivery.outcome.type}`);
      return delivery;
    });
    return ({ jobs, isRefused }) => {
      const now = watch.now();
      for (const delivery of isRefused ? [] : ended) {
        delivery.confirmed = now;
        delivery.hasLostWorker = false;
        history.count('stored outcomes of share consumers');
        watch.note(delivery, 'is confirmed');
      }
      for (const job of jobs) {
        const delivery: Delivery = {
          ...job,
          value: job.value!,
          topic: TOPIC,
          host: hostOf(id),
          worker,
          isRedriven: false,
          lockId: 0,
          // Kafka's protocol tells neither of suspects, nor of a lock that has expired.
          maxSuspects: job.attempt > 2 ? 1 : 0,
          hasLostWorker: true,
          sent: now,
          isPaused: queue?.controls?.isPaused === true && queue === watch.queueAt(id),
        };
        byOffset.set(job.offset, delivery);
        history.deliveries.push(delivery);
        watch.note(delivery, `is sent to ${worker}`);
      }
    };
  };
}
