import { FileTree } from './file-tree.ts';
import { MemoryFiles } from './memory-files.ts';
import { MemoryStores } from './memory-stores.ts';
import { NodeClock } from './node-clock.ts';
import { nodeCompressor } from './node-compressor.ts';
import { nodeHashing } from './node-hashing.ts';
import { NodeRandom } from './node-random.ts';
import { NodeTimers } from './node-timers.ts';
import type { Env } from './ports.ts';

/**
 * The env for brokers inside tests: an empty disk in memory, with real time and random numbers. The
 * disk has only its root folder. Every call makes a new disk, so keep the env to restart a broker.
 */
export function memoryEnv(): Env {
  const clock = new NodeClock();
  const tree = new FileTree();
  return {
    clock,
    timers: new NodeTimers({ keepProcess: false }),
    random: new NodeRandom(),
    files: new MemoryFiles(clock, tree),
    stores: new MemoryStores(clock, tree),
    hashing: nodeHashing,
    compressor: nodeCompressor,
  };
}
