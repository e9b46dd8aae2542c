import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { BrokerEpoch, NodeId } from '../../../base/model/ids.ts';
import type { WriteResult } from '../../coordinator/coordinator-runtime.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';
import { awaitedVotersOf, cancelOwedVotes, repairRecord } from '../../metadata/repair.ts';
import type { RepairState } from '../../metadata/repair-state.ts';
import type { QuorumMember } from '../api/quorum-api.ts';
import type { Controller } from '../controller.ts';
import type { QuorumAdmin } from '../quorum-admin.ts';
import { type BrokerRegistration, registerBroker } from './register-broker.ts';
import { replaceBroker, withoutVote } from './replace-broker.ts';
import { unregisterBroker } from './unregister-broker.ts';

// A node first joins the quorum and then registers as a broker, and it can die in between. So the
// member and the broker with one id may have different data directories. Each step here names the
// directory that it means: by the time it runs, another one may have the id.

/** A replacement that no operator has asked for. */
export interface AutomaticReplacement {
  /** Of the empty node that waits. */
  readonly directoryId: string;
  /** Whether it is still safe in the metadata that it would change. */
  holdsIn(image: MetadataImage): boolean;
}

/** Gives up the data directory of a stopped node, as a broker and as a member of the quorum. */
export async function giveUpNode(
  controller: Controller,
  quorum: QuorumAdmin,
  id: NodeId,
  automatic?: AutomaticReplacement,
): Promise<void> {
  // A node that has just been elected may not have applied its log yet.
  await controller.committedPosition();
  const member = quorum.here.members.find(({ nodeId }) => nodeId === id);
  const broker = controller.image.brokers.get(id);
  if (broker === undefined && member !== undefined) throw neverRegistered(member);
  const { directoryId = '' } = member ?? {};
  const isFenced = (): boolean => controller.image.brokers.get(id)?.state === 'fenced';
  const state = await quorum.probe({ id, directoryId }, isFenced);
  if (state === 'running' && directoryId === broker?.directoryId) {
    // A script may come after the controller has done it.
    const { replaced = [] } = controller.image.repair ?? {};
    if (
      !automatic &&
      replaced.some((each) => each.nodeId === id && each.directoryId === directoryId)
    )
      return;
    const detail = `node ${id} runs with data directory ${directoryId}; stop it first`;
    throw new ApiError(Errors.INVALID_REQUEST, detail);
  }
  // A running member with another directory is the replacement, which stays.
  const isStopped = state === 'stopped';
  const lost = [broker?.directoryId, ...(isStopped ? [directoryId] : [])];
  const isVoter = isStopped && member?.role === 'voter';
  const decide = (image: MetadataImage, position: number): WriteResult<MetadataRecord, void> => {
    const known = image.brokers.get(id);
    if (!lost.includes(known?.directoryId)) return { records: [], response: undefined };
    // A vote that is owed has an heir already.
    const role =
      isVoter && image.repair?.owedVote?.fromId !== id
        ? 'voter'
        : (known?.lostAs ?? broker?.lostAs ?? 'observer');
    const changes: Partial<RepairState> = {
      ...(role === 'voter' &&
        known?.lostAs !== 'voter' && { awaitedVoters: [...awaitedVotersOf(image), id] }),
      ...(automatic &&
        known?.lostAs === undefined && { replaced: replacedBy(automatic, image, id) }),
    };
    const { records } = replaceBroker(image, position, id, role);
    const noted = Object.keys(changes).length > 0 ? [repairRecord(image, changes)] : [];
    return { records: [...records, ...noted], response: undefined };
  };
  const reason = automatic
    ? `node ${id} has come back with an empty data directory, and others serve all its partitions`
    : `the data directory of broker ${id} was given up`;
  const giveUpBroker = (): Promise<void> => controller.write(decide, reason);
  await quorum.whileLeaving(id, async () => {
    await giveUpBroker();
    if (!isStopped) return;
    // The voter with the lost disk may have voted or acknowledged entries. An empty disk with its
    // vote would break those promises.
    await quorum.removeMember({ id, directoryId });
    // A registration that the node sent before it died may have been applied meanwhile.
    await giveUpBroker();
  });
}

/** @throws ApiError if the replacement is no longer safe */
function replacedBy(
  { directoryId, holdsIn }: AutomaticReplacement,
  image: MetadataImage,
  id: NodeId,
): RepairState['replaced'] {
  if (!holdsIn(image))
    throw new ApiError(Errors.INVALID_REQUEST, 'the cluster has changed meanwhile');
  const others = image.repair?.replaced.filter(
    ({ nodeId }) => nodeId !== id && image.brokers.has(nodeId),
  );
  return [...(others ?? []), { nodeId: id, directoryId }];
}

/** Removes a broker that is gone for good, and its place in the quorum if a live majority remains. */
export async function removeNode(
  controller: Controller,
  quorum: QuorumAdmin,
  id: NodeId,
  reason: string,
): Promise<void> {
  const { directoryId } = await controller.write((image) => {
    const { records } = unregisterBroker(image, id);
    return { records, response: image.brokers.get(id)! };
  }, reason);
  try {
    if ((await quorum.probe({ id, directoryId }, () => true)) !== 'stopped') return;
    await quorum.whileChangingVoters(() => quorum.removeMember({ id, directoryId }));
  } catch (error) {
    // The broker is removed, so the call must not be repeated. Health names a voter that is left.
    if (!(error instanceof ApiError)) throw error;
  }
}

/** An operator's change of the voters ends the passing of votes, which would undo it. */
export const changeVoters = (
  controller: Controller,
  quorum: QuorumAdmin,
  id: NodeId,
  change: () => Promise<void>,
): Promise<void> =>
  quorum.whileChangingVoters(async () => {
    // A mistyped id must change nothing.
    const isMember = quorum.here.members.some(({ nodeId }) => nodeId === id);
    if (isMember && cancelOwedVotes(controller.image).length > 0)
      await controller.write(
        (image) => ({ records: cancelOwedVotes(image), response: undefined }),
        'an operator changes the voters',
      );
    await change();
  });

/** Removes a member. If its data directory was given up, the replacement gets no vote either. */
export const removeVoter = (
  controller: Controller,
  quorum: QuorumAdmin,
  id: NodeId,
  force: boolean,
): Promise<void> =>
  changeVoters(controller, quorum, id, async () => {
    await quorum.removeVoter(id, force);
    if (controller.image.brokers.get(id)?.lostAs !== 'voter') return;
    await controller.write(
      (image, position) => ({ records: withoutVote(image, position, id), response: undefined }),
      `an operator has removed voter ${id}`,
    );
  });

/** Registers a broker. If it replaces a lost voter, it gets the vote. */
export async function registerNode(
  controller: Controller,
  quorum: QuorumAdmin,
  registration: BrokerRegistration,
): Promise<BrokerEpoch> {
  const { nodeId: id, directoryId } = registration;
  await controller.beforeRegistration(registration);
  // A node that comes back with its disk just now would keep a vote that it is about to lose.
  await quorum.hasLeft(id);
  // First, because the registration deletes `lostAs`.
  if (controller.image.brokers.get(id)?.lostAs === 'voter') {
    await quorum.promote({ id, directoryId });
  }
  return await controller.writeFor(
    id,
    (image, position, hasSession) => registerBroker(image, position, registration, hasSession),
    `broker ${id} has started`,
  );
}

function neverRegistered({ nodeId: id, role }: QuorumMember): ApiError {
  const vote = role === 'voter' ? `, then run "varve quorum add-voter ${id}"` : '';
  const detail = `node ${id} is a member of the metadata quorum, but no broker; if its data directory is lost, run "varve quorum remove-voter ${id}" and start it with an empty folder${vote}`;
  return new ApiError(Errors.BROKER_ID_NOT_REGISTERED, detail);
}
