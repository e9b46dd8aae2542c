import { delay } from '../../../src/base/env/abortable.ts';
import { RpcCode, RpcError, type Transport } from '../../../src/base/rpc/transport.ts';
import { hostOf } from '../../support/server-cluster.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';

export interface SlowLink {
  nodeIds: readonly number[];
  delayMs: number;
  /** Told when a call of a cut is held up. */
  onCut: (() => void) | undefined;
}

/** The calls of a backup reach some nodes late, whether the command or another node makes them. */
export function slowLink({ cluster }: ClusterWorld): SlowLink {
  const link: SlowLink = { nodeIds: [], delayMs: 0, onCut: undefined };
  cluster.wires.intercept = (host, service) => {
    const unary = new Map(service.unary);
    for (const [path, handler] of service.unary) {
      if (!/Backup|Cut/.test(path)) continue;
      unary.set(path, async (request, context) => {
        const id = link.nodeIds.find((one) => hostOf(one) === host);
        if (id !== undefined && /Cut|Ends/.test(path)) link.onCut?.();
        if (id !== undefined) await delay(link.delayMs, cluster.node(id).machine.env.timers);
        return await handler(request, context);
      });
    }
    return { ...service, unary };
  };
  return link;
}

/** A transport that asks before each call whether it may go out. */
export const watched = (transport: Transport, passes: (path: string) => boolean): Transport => ({
  listen: (...all) => transport.listen(...all),
  connect(address, options) {
    const channel = transport.connect(address, options);
    return {
      unary: (path, ...rest) =>
        passes(path)
          ? channel.unary(path, ...rest)
          : Promise.reject(
              new RpcError({ code: RpcCode.CANCELLED, message: 'the command has ended' }),
            ),
      stream: (...all) => channel.stream(...all),
      close: () => channel.close(),
    };
  },
});
