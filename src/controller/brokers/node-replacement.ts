import { ApiError, Errors } from '../../model/errors.ts';
import type { BrokerEpoch, NodeId } from '../../model/ids.ts';
import type { QuorumMember } from '../api/quorum-api.ts';
import type { Controller } from '../controller.ts';
import type { QuorumAdmin } from '../quorum-admin.ts';
import { type BrokerRegistration, registerBroker } from './register-broker.ts';
import { replaceBroker } from './replace-broker.ts';

// A node first joins the quorum and then registers as a broker, and it can die in between. So the
// member and the broker with one id may have different data directories. Each step here names the
// directory that it means: by the time it runs, another one may have the id.

/** Gives up the data directory of a stopped node, as a broker and as a member of the quorum. */
export async function giveUpNode(
  controller: Controller,
  quorum: QuorumAdmin,
  id: NodeId,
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
    const detail = `node ${id} runs with data directory ${directoryId}; stop it first`;
    throw new ApiError(Errors.INVALID_REQUEST, detail);
  }
  // A running member with another directory is the replacement, which stays.
  const isStopped = state === 'stopped';
  const lost = [broker?.directoryId, ...(isStopped ? [directoryId] : [])];
  const role = isStopped && member?.role === 'voter' ? 'voter' : (broker?.lostAs ?? 'observer');
  const giveUpBroker = (): Promise<void> =>
    controller.write(
      (image, position) =>
        lost.includes(image.brokers.get(id)?.directoryId)
          ? replaceBroker(image, position, id, role)
          : { records: [], response: undefined },
      `the data directory of broker ${id} was given up`,
    );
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
