import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { parentPort, Worker, workerData } from 'node:worker_threads';

interface Endpoint {
  readonly host: string;
  readonly port: number;
}

export interface Route {
  readonly from: Endpoint;
  readonly to: Endpoint;
  readonly roundTripMs: number;
}

/**
 * Passes connections on, half a round trip late in each direction, in a thread of its own. It
 * models neither loss, nor limited bandwidth, nor TCP's window and slow start. Its timers round to
 * a millisecond, and it shares the cores.
 */
export async function startDelayProxy(delayedRoutes: readonly Route[]): Promise<AsyncDisposable> {
  const worker = new Worker(new URL(import.meta.url), { workerData: { delayedRoutes } });
  await once(worker, 'message');
  return { [Symbol.asyncDispose]: async () => void (await worker.terminate()) };
}

/** Timers of one duration fire in their order. */
function pipeLate(from: Socket, to: Socket, ms: number): void {
  from.on('data', (data) => setTimeout(() => to.write(data), ms));
  from.on('error', () => {}).on('close', () => setTimeout(() => to.end(), ms));
}

function listen({ from, to, roundTripMs }: Route): Promise<unknown> {
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ ...to, noDelay: true });
    pipeLate(near, far, roundTripMs / 2);
    pipeLate(far, near, roundTripMs / 2);
  });
  return once(server.listen(from), 'listening');
}

if (workerData?.delayedRoutes) {
  await Promise.all(workerData.delayedRoutes.map(listen));
  parentPort!.postMessage('ready');
}
