import type { BrokerApi } from '../../api/broker-api.ts';
import { EVERY_USER } from '../../base/model/acl.ts';
import type { Caller } from '../../base/model/caller.ts';
import { REHEARSALS_LEVEL } from '../../base/model/features.ts';
import type { NodeId } from '../../base/model/ids.ts';
import type { Client } from '../../client/api/client.ts';
import type { BrokerServices } from '../../core/broker/broker-services.ts';
import { metadataLevel } from '../../core/metadata/image.ts';
import type { AccessView } from '../../tools/console/login/gate.ts';
import type { ConsoleCaller } from '../../tools/console/login/sessions.ts';
import { type NodeRoutes, routeTo } from '../peers/node-routes.ts';

/** The components of a node that serves. */
export interface ServingNode {
  readonly broker: {
    readonly nodeId: NodeId;
    readonly api: Pick<BrokerApi, 'logins'>;
    readonly services: Pick<BrokerServices, 'access' | 'metadata'>;
  };
  readonly routes: NodeRoutes;
}

const REQUEST_TIMEOUT_MS = 15_000;

/** Opens the ordinary client for the console. It asks the node `first` before others. */
export const openConsoleClient = (
  { broker, routes }: ServingNode,
  caller: Omit<Caller, 'clientId' | 'signal'>,
  first: number = broker.nodeId,
): Promise<Client> =>
  routes.openClient(
    { ...caller, clientId: 'varve-console' },
    { brokers: [routeTo(first)], requestTimeoutMs: REQUEST_TIMEOUT_MS },
  );

/** Undefined while the cluster may have a node that would make a rehearsed change. */
export async function openRehearsal(
  node: ServingNode,
  who: Omit<ConsoleCaller, 'isPolling'>,
): Promise<Client | undefined> {
  if (metadataLevel(node.broker.services.metadata.image) < REHEARSALS_LEVEL) return undefined;
  return await openConsoleClient(node, { ...who, isRehearsal: true });
}

export function accessOf({ broker: { nodeId, api, services } }: ServingNode): AccessView {
  const { access, cluster } = services.metadata.image;
  const { mode } = services.access;
  return {
    logins: api.logins,
    mode,
    hasUsers: access.users.size > 0,
    nodeName: `${cluster?.clusterId} ${nodeId}`,
    versionOfRights: (principal) =>
      mode === 'enforce'
        ? [principal, EVERY_USER].map((each) => serialOf(access.acls.get(each))).join()
        : mode,
  };
}

const serials = new WeakMap<object, number>();
let lastSerial = 0;

/** The image is immutable, so changed ACLs are a new object. */
function serialOf(acls: object | undefined): number {
  if (acls === undefined) return 0;
  if (!serials.has(acls)) serials.set(acls, ++lastSerial);
  return serials.get(acls)!;
}
