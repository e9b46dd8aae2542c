import type { BrokerFeatures, GrowthCheck } from '../../broker/broker-services.ts';
import type { FeatureContext, FeatureServices } from '../../broker/feature-services.ts';
import type { PolicyOf } from '../../broker/produce/write-policy.ts';
import { findStarts } from '../../broker/share/queue-leaders.ts';
import { Erasing } from '../../broker/use-cases/erasing.ts';
import { brokenOrders, jobCounter, orderedQueuesOf } from '../../broker/use-cases/key-orders.ts';
import { checkNotTakenOver } from '../../broker/use-cases/queue-starts.ts';
import { checkHolds } from '../../broker/use-cases/retention-holds.ts';
import { onTopic } from '../../broker/use-cases/rights.ts';
import { strandedSchedules } from '../../broker/use-cases/stranded-schedules.ts';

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
