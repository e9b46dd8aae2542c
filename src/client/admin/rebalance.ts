import { inSlices } from '../../base/env/in-slices.ts';
import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import { nameList } from '../../base/model/name-list.ts';
import type { ClusterSurvey } from '../api/admin-cluster.ts';
import type { RebalancePlan } from '../api/admin-replicas.ts';
import type { CallOptions, ForceOption, Outcome, ValidateOption } from '../api/calls.ts';
import type { ClientEnv } from '../client-env.ts';
import { partsOf } from '../cluster/leader-calls.ts';
import { argumentError, VarveError } from '../errors.ts';
import type { TopicQueries } from './admin-calls.ts';
import {
  isMoving,
  isMovingOnRequest,
  type ListedPartition,
  listPartitions,
  targetIdsOf,
} from './partitions.ts';
import { planMoves } from './rebalance-plan.ts';

type Move = TopicPartition & { readonly replicaIds: readonly number[] };

/** The calls of `Admin` that a rebalance uses. */
interface Admin extends Pick<TopicQueries, 'describeTopics'> {
  surveyCluster(options: CallOptions): Promise<ClusterSurvey>;
  describeReplicas(
    partitions: readonly TopicPartition[],
    options: CallOptions,
  ): Promise<Outcome<{ readonly sizeBytes: number }>[]>;
  reassignPartitions(
    moves: { readonly partitions: readonly Move[]; readonly isPlanned: boolean },
    options: CallOptions,
  ): Promise<Outcome<TopicPartition>[]>;
}

function refuseMoving(partitions: readonly ListedPartition[]): void {
  const moving = partitions.filter(isMovingOnRequest).map(partitionName);
  if (moving.length === 0) return;
  const text = `partitions are still moving: ${nameList(moving)}; wait for them, or cancel their moves`;
  throw new VarveError('REASSIGNMENT_IN_PROGRESS', text);
}

export async function planRebalance(
  admin: Admin,
  env: ClientEnv,
  options: CallOptions,
): Promise<RebalancePlan> {
  const { isStale, brokers } = await admin.surveyCluster(options);
  if (isStale) {
    const text = 'no controller answers, so no partition can move; start a majority of the voters';
    throw new VarveError('NOT_CONTROLLER', text);
  }
  const partitions = await listPartitions(admin, options);
  refuseMoving(partitions);
  const up = brokers.filter(({ isInService, isSilent }) => isInService && !isSilent);
  const upIds = new Set(up.map(({ nodeId }) => nodeId));
  const downId = partitions.flatMap(targetIdsOf).find((id) => !upIds.has(id));
  if (downId !== undefined) {
    const text = `broker ${downId} holds replicas and is not in service; start it, or run "varve broker drain ${downId}"`;
    throw new VarveError('BROKER_NOT_AVAILABLE', text);
  }
  const sizes = await admin.describeReplicas(partitions, options);
  const placed = partitions.flatMap((each, at) => {
    const { topic, partition } = each;
    const { error, sizeBytes: bytes } = sizes[at]!;
    if (error === undefined)
      return { topic, partition, replicaIds: targetIdsOf(each), bytes, isHeld: each.isHeld };
    if (isDeleted(error)) return [];
    throw error;
  });
  const sites = up.map(({ nodeId, rack, machine, isCordoned }) => ({
    nodeId,
    rack,
    machine,
    isCordoned,
  }));
  // The console plans within a broker.
  return await inSlices(planMoves(sites, placed), env, options.signal);
}

const isDeleted = ({ code }: VarveError): boolean => code === 'UNKNOWN_TOPIC_OR_PARTITION';

export async function beginRebalance(
  admin: Admin,
  plan: Pick<RebalancePlan, 'moves'>,
  options: CallOptions & ValidateOption & ForceOption,
): Promise<Outcome<TopicPartition>[]> {
  const { validateOnly: _, force: __, ...call } = options;
  if (!Array.isArray(plan?.moves))
    throw argumentError('`rebalance` takes the result of `planRebalance`');
  const partitions = await listPartitions(admin, call);
  refuseMoving(partitions);
  const now = new Map(partitions.map((each) => [partitionName(each), `${targetIdsOf(each)}`]));
  const moves = plan.moves.filter((move) => now.has(partitionName(move)));
  // An old plan would undo a change of the replication factor.
  const changed = moves.filter((move) => now.get(partitionName(move)) !== `${move.fromIds}`);
  if (changed.length > 0) {
    const text = `the replicas of ${nameList(changed.map(partitionName))} have changed since the plan was made; plan again`;
    throw new VarveError('INVALID_REPLICA_ASSIGNMENT', text);
  }
  return await reassign(admin, moves, options);
}

export async function cancelMoves(
  admin: Admin,
  options: CallOptions,
): Promise<Outcome<TopicPartition>[]> {
  const moving = (await listPartitions(admin, { ...options, withHidden: true })).filter(isMoving);
  const outcomes = await reassign(
    admin,
    moving.map((each) => ({ ...each, replicaIds: [] })),
    options,
  );
  return outcomes.filter(({ error }) => error?.code !== 'NO_REASSIGNMENT_IN_PROGRESS');
}

/** Each request is one entry of the metadata log, so they go in parts. */
async function reassign(
  admin: Admin,
  moves: readonly Move[],
  options: CallOptions,
): Promise<Outcome<TopicPartition>[]> {
  const outcomes: Outcome<TopicPartition>[] = [];
  for (const part of partsOf(moves)) {
    const partitions = part.map(({ topic, partition, replicaIds }) => ({
      topic,
      partition,
      replicaIds,
    }));
    outcomes.push(...(await admin.reassignPartitions({ partitions, isPlanned: true }, options)));
  }
  return outcomes.filter(({ error }) => error === undefined || !isDeleted(error));
}
