import { subscribe } from 'node:diagnostics_channel';
import type { Http2Stream } from 'node:http2';
import { messageCounter } from './message-counter.ts';
import { emit } from './worker.ts';

// Counts what the process that imports it does, and prints that at each SIGUSR2. It needs nothing
// of the program, so it also counts for an older commit.

export interface Counts {
  /** The gRPC messages that have arrived. */
  readonly messages: number;
  readonly durableWrites: number;
  /** User and system time of all threads. */
  readonly cpuUs: number;
}

let [messages, durableWrites, reports] = [0, 0, 0];

export const countDurableWrite = (): number => ++durableWrites;

export function countsSoFar(): Counts {
  const { user, system } = process.cpuUsage();
  return { messages, durableWrites, cpuUs: user + system };
}

/** A listener for `data` would make the stream flow. */
function watch(event: unknown): void {
  const { stream } = event as { readonly stream: Http2Stream };
  const [count, { push }] = [messageCounter(), stream];
  stream.push = (chunk: Uint8Array | null) => {
    if (chunk !== null) messages += count(chunk);
    return push.call(stream, chunk);
  };
}

subscribe('http2.client.stream.created', watch);
subscribe('http2.server.stream.created', watch);
process.on('SIGUSR2', () => emit({ event: `counts ${++reports}`, ...countsSoFar() }));
