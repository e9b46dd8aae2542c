import type { BrokerFeatures, GrowthCheck } from '../core/broker/broker-services.ts';
import type { PolicyOf } from '../core/broker/produce/write-policy.ts';
import { onTopic } from '../core/broker/use-cases/rights.ts';
import { Erasing } from './event-stores/use-cases/erasing.ts';
import type { FeatureContext, FeatureServices } from './feature-services.ts';
import { findStarts } from './queues/broker/share/queue-leaders.ts';
import { brokenOrders, jobCounter, orderedQueuesOf } from './queues/use-cases/key-orders.ts';
import { checkNotTakenOver } from './queues/use-cases/queue-starts.ts';
import { checkHolds } from './queues/use-cases/retention-holds.ts';
import { strandedSchedules } from './schedules/use-cases/stranded-schedules.ts';

export const brokerFeatures = ({
  queues,
  schedules,
  cuts,
}: Pick<FeatureServices, 'queues' | 'schedules' | 'cuts'>): BrokerFeatures => ({
  writePolicies,
  whyStopped: (partition) =>
    queues.coordinator.whyStopped(partition) ?? schedules.whyStopped(partition),
  findOffsets: (image, topic, timestampMs) => findStarts(image, topic, timestampMs, queues),
  growthCheck,
  checkJoin: checkNotTakenOver,
  checkRights: checkHolds,
  drain: () => queues.drain(),
  stop: () => cuts.close(),
});

function writePolicies(context: FeatureContext): PolicyOf {
  const { access, caller } = context;
  return context.writePolicies(new Erasing(context), {
    principal: caller.principal,
    // With this right it could also import any events.
    mayCopy: (topic) => access.has(caller, onTopic('AlterConfigs', topic)),
  });
}

function growthCheck(context: FeatureContext): GrowthCheck {
  const jobsOf = jobCounter(context);
  return async (topic, isCompactionConfirmed) => {
    const guardsKeys = !isCompactionConfirmed || orderedQueuesOf(context, topic).length > 0;
    return [
      // First, as a record that is delivered meanwhile then counts below.
      ...(guardsKeys ? await strandedSchedules(context, topic) : []),
      ...(await brokenOrders(context, topic, jobsOf)),
    ];
  };
}
