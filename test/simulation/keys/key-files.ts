import { DATA_DIR } from '../../support/server-cluster.ts';
import { type Scene, sleep } from '../actors/scene.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import { flipBit } from '../cluster/flip-bit.ts';
import type { DiskState } from '../env/disk-state.ts';
import type { KeyHistory } from './key-history.ts';

/** The files of all key indexes on a disk, also unfinished ones. */
export function* keyFilesOf(disk: DiskState): Iterable<{ path: string; size: number }> {
  const data = disk.tree.find(DATA_DIR, 'list');
  if (data?.kind !== 'directory') return;
  for (const [name, folder] of data.entries) {
    if (folder.kind !== 'directory') continue;
    for (const [file, node] of folder.entries) {
      if (node.kind === 'file' && file.includes('.keys'))
        yield { path: `${DATA_DIR}/${name}/${file}`, size: node.content.size };
    }
  }
}

/**
 * Flips bits in key files during the storm. Any disk may have them, as each log can rebuild its own
 * index.
 */
export async function rotKeyFiles(
  world: ClusterWorld,
  scene: Scene,
  keys: KeyHistory,
): Promise<void> {
  const random = scene.random.fork('rot of key files');
  while (!world.isHealed) {
    const id = random.pick(world.ids);
    const disk = world.cluster.nodes.get(id)?.machine.disk.state;
    const files = disk === undefined ? [] : [...keyFilesOf(disk)].filter(({ size }) => size > 0);
    if (files.length > 0) {
      const { path, size } = random.pick(files);
      flipBit(disk!, { path, position: random.below(size) }, random);
      world.note(() => `node ${id} has a flipped bit in ${path}`);
      keys.count('flipped bits in key files');
    }
    await sleep(scene, random.below(40));
  }
}
