import { delay } from '../../base/env/abortable.ts';
import { adminMethods } from '../../base/rpc/api/services.ts';
import type {
  Broker,
  DescribeClusterResponse,
  MetadataVersions,
} from '../../base/rpc/generated/varve/v1/admin.ts';
import type { ClusterSurvey, SurveyedBroker } from '../api/admin-cluster.ts';
import { VarveError } from '../errors.ts';
import type { AdminCalls } from './admin-calls.ts';

/** More than the 1.5 s after which the controller fences a silent broker. */
const PROBE_MS = 2_000;

/** @param describe asks any broker */
export async function surveyCluster(
  { channels, env }: Pick<AdminCalls, 'channels' | 'env'>,
  describe: (confirmed: boolean) => Promise<DescribeClusterResponse>,
  signal: AbortSignal | undefined,
): Promise<ClusterSurvey> {
  const known = await describe(false);
  channels.learn(known.brokers);
  const silent = new Set<number>();
  const versions = new Map<number, string>();
  const told: MetadataVersions[] = [];
  const probe = async ({ nodeId }: Broker): Promise<void> => {
    try {
      const limits = { timeoutMs: PROBE_MS, signal };
      const found = await channels.callNode(nodeId, adminMethods.getCapabilities, {}, limits);
      if (found.nodeId !== nodeId || found.clusterId !== known.clusterId) {
        silent.add(nodeId);
        return;
      }
      versions.set(nodeId, found.serverVersion);
      if (found.metadataVersions !== undefined) told.push(found.metadataVersions);
      if (known.controllerId >= 0) return;
      // The broker that was asked may be the only one that is cut off.
      const other = await channels.callNode(nodeId, adminMethods.describeCluster, {}, limits);
      if (other.controllerId >= 0) channels.health.prefer(nodeId);
    } catch (error) {
      if (!VarveError.is(error) || signal?.aborted) throw error;
      // A refusal is a response.
      if (error.retriable) silent.add(nodeId);
    }
  };
  const endMs = env.clock.monotonicMs() + PROBE_MS;
  await Promise.all(known.brokers.map(probe));
  // A node that has just died refuses at once, before the controller has missed it.
  if (silent.size > 0 && known.controllerId >= 0)
    await delay(Math.max(0, endMs - env.clock.monotonicMs()), env.timers, signal);
  // The confirmation comes last, so it covers what has happened during the probes.
  const { clusterId, controllerId, brokers, fencedBrokers, confirmation, standby } =
    await describe(true);
  // A broker may lag, and the level never falls.
  const [levels] = told.sort((a, b) => b.level - a.level);
  const surveyed = (broker: Broker, isInService: boolean): SurveyedBroker => ({
    ...broker,
    isInService,
    isSilent: isInService && silent.has(broker.nodeId),
    isCordoned: confirmation?.cordonedIds.includes(broker.nodeId) ?? false,
    ...confirmation?.machines.find(({ nodeId }) => nodeId === broker.nodeId),
    version: versions.get(broker.nodeId),
    maxLevel: levels?.brokers.find(({ nodeId }) => nodeId === broker.nodeId)?.maxLevel,
  });
  return {
    clusterId,
    controllerId,
    isStale: controllerId < 0,
    metadataVersion: levels?.level,
    ...(standby && { standby }),
    ...(confirmation?.quorum && { quorum: confirmation.quorum }),
    brokers: [
      ...brokers.map((broker) => surveyed(broker, true)),
      ...fencedBrokers.map((broker) => surveyed(broker, false)),
    ].sort((a, b) => a.nodeId - b.nodeId),
  };
}
