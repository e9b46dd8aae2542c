import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';

export interface Flood {
  readonly hosts: readonly string[];
  readonly port: number;
  readonly perSecond: number;
  readonly seconds: number;
  readonly user: string;
  /** Without it each login has another wrong one, so that each needs a hash. */
  readonly password?: string | undefined;
}

/**
 * Logs in with PLAIN on new Kafka connections. Its thread starts once, as that would disturb a
 * measurement.
 */
export class LoginFlooder {
  readonly #worker = new Worker(new URL(import.meta.url));

  /** Returns how many logins have passed. */
  async run(flood: Flood): Promise<number> {
    this.#worker.postMessage(flood);
    const [passed] = await once(this.#worker, 'message');
    return passed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#worker.terminate();
  }
}

/**
 * Listeners that answer each message of a login with success, and do nothing else. A flood of them
 * shows what the connections and the flood's own thread cost on this machine.
 */
export async function emptyListeners(
  hosts: readonly string[],
  port: number,
): Promise<AsyncDisposable> {
  const worker = new Worker(new URL(import.meta.url), { workerData: { hosts, port } });
  await once(worker, 'message');
  return { [Symbol.asyncDispose]: async () => void (await worker.terminate()) };
}

async function respondToAll({ hosts, port }: Pick<Flood, 'hosts' | 'port'>): Promise<void> {
  const success = Buffer.alloc(16);
  for (const host of hosts) {
    const server = createServer({ noDelay: true }, (socket) =>
      socket.on('error', () => {}).on('data', () => socket.write(success)),
    );
    await once(server.listen(port, host), 'listening');
  }
  parentPort!.postMessage('ready');
}

const [SASL_HANDSHAKE, SASL_AUTHENTICATE] = [17, 36];

function frame(apiKey: number, version: number, lengthBytes: number, text: string): Buffer {
  const bytes = Buffer.alloc(14 + lengthBytes + text.length);
  bytes.writeInt32BE(bytes.length - 4);
  bytes.writeInt16BE(apiKey, 4);
  bytes.writeInt16BE(version, 6);
  bytes.writeIntBE(text.length, 14, lengthBytes);
  bytes.write(text, 14 + lengthBytes);
  return bytes;
}

if (workerData) void respondToAll(workerData);
else if (!isMainThread) parentPort!.on('message', logInAtRate);

function logInAtRate({ hosts, port, perSecond, seconds, user, password }: Flood): void {
  let [begun, passed] = [0, 0];
  const logIn = (): void => {
    const secret = `\0${user}\0${password ?? `wrong ${begun}`}`;
    const socket = connect(port, hosts[begun++ % hosts.length]).on('error', () => {});
    socket.write(frame(SASL_HANDSHAKE, 1, 2, 'PLAIN'));
    socket.once('data', () => {
      socket.write(frame(SASL_AUTHENTICATE, 0, 4, secret));
      socket.once('data', (response: Buffer) => {
        passed += Number(response.readInt16BE(8) === 0);
        socket.resetAndDestroy();
      });
    });
  };
  const beganMs = performance.now();
  const timer = setInterval(() => {
    const due = (Math.min(performance.now() - beganMs, seconds * 1000) * perSecond) / 1000;
    while (begun < due) logIn();
    if (due < seconds * perSecond) return;
    clearInterval(timer);
    setTimeout(() => parentPort!.postMessage(passed), 200);
  }, 2);
}
