import { withTimeout } from '../../../base/env/abortable.ts';
import { printable } from '../../../base/model/printable.ts';
import { formatAddress, parseAddress } from '../../../base/rpc/address.ts';
import type { CommandContext } from '../../command-context.ts';

const DEFAULT_PORTS = { grpc: 9095, http: 9644 };
const TIMEOUT_MS = 2_000;
const MAX_BYTES = 64 * 1024;

const UNKNOWN =
  'no broker responds. If a node runs, there may be no quorum, without which it opens no port for clients; start a majority of the voters. The log and /readyz of a running node name the missing ones. Or the node is at a limit of connections and closes new ones; its log and varve_peers_refused_total say so';

/**
 * Says why no broker could be reached. A node that waits for a quorum keeps its gRPC port closed, so
 * that clients and load balancers go on to the next. Only its HTTP listener can tell the reason.
 */
export async function tellWhyUnreachable(
  brokers: readonly string[],
  context: CommandContext,
): Promise<void> {
  const reasons = (await Promise.all(brokers.map((each) => whyNotReady(each, context)))).flat();
  for (const reason of reasons.length > 0 ? reasons : [UNKNOWN])
    context.errors.tell(`critical: ${printable(reason)}\n`);
}

async function whyNotReady(broker: string, context: CommandContext): Promise<string | []> {
  const { host, port } = parseAddress(broker);
  // Beside another gRPC port, the default HTTP port may belong to another node.
  if (port !== DEFAULT_PORTS.grpc) return [];
  const ask = async (late: AbortSignal): Promise<string | []> => {
    const { body } = await context.http({
      method: 'GET',
      url: new URL(`http://${formatAddress({ host, port: DEFAULT_PORTS.http })}/readyz`),
      headers: {},
      signal: AbortSignal.any([late, context.signal]),
      maxBytes: MAX_BYTES,
    });
    const { ready, reasons } = JSON.parse(new TextDecoder().decode(body));
    return ready ? [] : `the node at ${broker} does not serve: ${reasons.join('; ')}`;
  };
  // The node may be down, or have its HTTP listener elsewhere.
  return await withTimeout<string | []>(TIMEOUT_MS, context.env.timers, ask, []).catch(() => []);
}
