import type { BrokerApi } from '../../broker/broker-api.ts';
import type { BrokerServices } from '../../broker/broker-services.ts';
import type { Client } from '../../client/api/client.ts';
import { openClient } from '../../client/client.ts';
import type { AccessView } from '../../console/login/gate.ts';
import type { ConsoleCaller } from '../../console/login/sessions.ts';
import type { Env } from '../../env/ports.ts';
import { listedBrokers, type MetadataImage } from '../../metadata/image.ts';
import { EVERY_USER } from '../../model/acl.ts';
import type { NodeId } from '../../model/ids.ts';
import { formatAddress } from '../../rpc/address.ts';
import { onBehalfOf } from '../../rpc/callers.ts';
import { InProcessTransport } from '../../rpc/in-process/in-process-transport.ts';
import { HandlerTable } from '../../rpc/method.ts';
import type { NodeChannels } from '../../rpc/node-channels.ts';
import {
  type Channel,
  type ConnectOptions,
  RpcCode,
  RpcError,
  type ServerHandlers,
} from '../../rpc/transport.ts';
import type { Logger } from '../../telemetry/logger.ts';
import { relayedPath, serveRelay } from '../peers/relay.ts';

/** The parts of a node that serves. */
export interface ServingNode {
  readonly broker: {
    readonly nodeId: NodeId;
    readonly image: MetadataImage;
    readonly api: Pick<BrokerApi, 'logins'>;
    readonly services: Pick<BrokerServices, 'access' | 'metadata'>;
  };
  readonly handlers: ServerHandlers;
  readonly peers: NodeChannels | undefined;
}

const SELF = 'this-node:1';
const REQUEST_TIMEOUT_MS = 15_000;
const REQUEST_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Opens the ordinary client for the console. It calls this node inside the process, and other
 * brokers through their peer ports, so it needs no certificate of its own.
 */
export async function openConsoleClient(
  { broker, handlers, peers }: ServingNode,
  { env, logger }: { readonly env: Env; readonly logger: Logger },
  caller: ConsoleCaller,
  first: string = SELF,
): Promise<Client> {
  const onUnexpectedError = (err: unknown): void => logger.error({ err }, 'unexpected error');
  const inside = new InProcessTransport({ onUnexpectedError }, env.timers);
  // This node is called as any other is, through the relay, so that both see the same caller.
  const relay = new HandlerTable();
  serveRelay(relay, () => handlers);
  await inside.listen(SELF, relay, { maxMessageBytes: REQUEST_BYTES_MAX });
  const self = broker.image.brokers.get(broker.nodeId);
  const ownAddress = self && formatAddress(self);
  const named = onBehalfOf({ ...caller, clientId: 'varve-console' });

  function connect(address: string, options: ConnectOptions): Channel {
    const isSelf = address === SELF || address === ownAddress;
    // While no broker in service has another address, calls to it fail as they would at a closed
    // port.
    const own = inside.connect(isSelf ? SELF : address, options);
    const channel = (): Channel => {
      if (isSelf) return own;
      const found = listedBrokers(broker.image).find((each) => formatAddress(each) === address);
      return (found && peers?.to(found.nodeId)) ?? own;
    };
    return {
      unary: (path, request, limits) =>
        channel()
          .unary(relayedPath(path), request, { ...limits, onBehalfOf: named })
          .catch(explainOlder),
      stream: (path, events) => channel().stream(relayedPath(path), events, named),
      // The connections to peers belong to the node.
      close: () => own.close(),
    };
  }

  return await openClient(
    { brokers: [first], requestTimeoutMs: REQUEST_TIMEOUT_MS },
    { env, transport: { connect } },
  );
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

/** The image is immutable, so other ACLs are another object. */
function serialOf(acls: object | undefined): number {
  if (acls === undefined) return 0;
  if (!serials.has(acls)) serials.set(acls, ++lastSerial);
  return serials.get(acls)!;
}

function explainOlder(error: unknown): never {
  if (!(error instanceof RpcError) || error.status.code !== RpcCode.UNIMPLEMENTED) throw error;
  const message = 'this broker is too old for the console; upgrade it, or use the command line';
  throw new RpcError({ ...error.status, message });
}
