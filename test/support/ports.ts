import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';

/** `fetch` and browsers refuse port 10080. */
const PORTS = { from: 10_100, count: 22_000 };

function drawPort(): number {
  // Conformance also uses ports up to 600 above a drawn one, so its workers' ranges have gaps.
  const range = process.env['CONFORMANCE_WORKER'];
  if (range !== undefined) return PORTS.from + Number(range) * 7_000 + randomInt(6_000);
  return PORTS.from + randomInt(PORTS.count);
}

/**
 * Holds the UDP port of that number until this process ends. So no test, also of another run, draws
 * a port whose node does not listen yet.
 */
function reserve(port: number): Promise<boolean> {
  const socket = createSocket('udp4').unref();
  return new Promise((resolve) => {
    socket.once('error', () => socket.close(() => resolve(false)));
    socket.bind(port, '127.0.0.1', () => resolve(true));
  });
}

/**
 * Below the ports that systems give to outgoing connections, so no connection takes it while a node
 * is down.
 */
export const freePort = (): Promise<number> => freePorts([0]);

/** A number that gives such a port with each of these offsets. */
export async function freePorts(offsets: readonly number[]): Promise<number> {
  const take = async (port: number) => (await reserve(port)) && (await isFree(port));
  for (;;) {
    const base = drawPort();
    if ((await Promise.all(offsets.map((by) => take(base + by)))).every(Boolean)) return base;
  }
}

export async function isFree(port: number): Promise<boolean> {
  const server = createServer();
  const isListening = await new Promise<boolean>((resolve) => {
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => resolve(true));
  });
  if (isListening) await once(server.close(), 'close');
  return isListening;
}

/** The address, with a port of `freePort` in place of port 0. */
export async function withFreePort(address: string): Promise<string> {
  return address.endsWith(':0') ? `${address.slice(0, -1)}${await freePort()}` : address;
}
