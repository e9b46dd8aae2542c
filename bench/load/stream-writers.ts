import { EVENTS_OF_A_KEY, type EventResult } from '../event-scenarios.ts';
import { closedLoop } from './closed-loop.ts';
import type { LoadJob } from './job.ts';
import { ValuePool } from './value-pool.ts';

/** An event store, as the load uses each of them. A stream without events has no version. */
export interface Streams {
  /** Returns the new version. Rejects if the stream does not have the expected one. */
  append(stream: string, event: Uint8Array, expected: number | undefined): Promise<number>;
  load(stream: string): Promise<History>;
}

export interface History {
  readonly events: readonly Uint8Array[];
  readonly version: number | undefined;
}

/**
 * A writer appends to a stream with 0, 1, … 20 events, which is 10 on average. Then it begins
 * another.
 */
const STREAM_LENGTH = 2 * EVENTS_OF_A_KEY + 1;

/** The works `append` and `handle`, the same for every system. No two writers share a stream. */
export async function writeStreams(streams: Streams, job: LoadJob): Promise<EventResult> {
  await requireConflicts(streams);
  const values = new ValuePool(job.recordBytes, 65_536);
  return await closedLoop(job, (writer) => {
    // The first streams differ in length, so that the writers do not load long streams all at once.
    let calls = writer % STREAM_LENGTH;
    let length = 0;
    let version: number | undefined;
    return async () => {
      const stream = `${writer}-${Math.floor(calls / STREAM_LENGTH)}`;
      if (job.work === 'handle') version = decide(stream, await streams.load(stream), length);
      version = await streams.append(stream, values.next(), version);
      length++;
      if (++calls % STREAM_LENGTH === 0) [length, version] = [0, undefined];
    };
  });
}

/** Returns the version to expect, if the history is whole. */
function decide(stream: string, { events, version }: History, length: number): number | undefined {
  if (events.length === length && events.every((event) => event.length > 0)) return version;
  throw new Error(`stream ${stream} has ${length} events, but a load gave ${events.length}`);
}

/** A store that ignored the expected version would be measured at an easier task. */
async function requireConflicts(streams: Streams): Promise<void> {
  const append = (expected?: number) => streams.append('conflict', new Uint8Array(1), expected);
  const outdated = await append();
  await append(outdated);
  const outcomes = await Promise.allSettled([append(), append(outdated)]);
  if (outcomes.some(({ status }) => status === 'fulfilled'))
    throw new Error('the store took an append that expected an outdated version');
}
