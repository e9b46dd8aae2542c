import { NodeClock } from './node-clock.ts';
import { nodeCompressor } from './node-compressor.ts';
import { nodeHashing } from './node-hashing.ts';
import { NodeRandom } from './node-random.ts';
import { NodeStores } from './node-stores.ts';
import { NodeTimers } from './node-timers.ts';
import type { Env } from './ports.ts';
import { systemFiles } from './system-files.ts';

/** The env of a real process: the machine's clock, disk and random numbers. */
export function nodeEnv(): Env {
  const files = systemFiles();
  return {
    clock: new NodeClock(),
    timers: new NodeTimers({ keepProcess: false }),
    random: new NodeRandom(),
    files,
    stores: new NodeStores(files),
    hashing: nodeHashing,
    compressor: nodeCompressor,
  };
}
