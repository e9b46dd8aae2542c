import type { FolderNode } from '../../../src/base/env/file-tree.ts';
import {
  CHECKPOINT_FILE,
  parseFolder,
  parseJournalFile,
} from '../../../src/core/log/format/file-names.ts';
import { DATA_DIR } from '../../support/server-cluster.ts';
import type { DiskState } from '../env/disk-state.ts';

const belongsToLogs = (name: string): boolean =>
  name === CHECKPOINT_FILE || (parseFolder(name) ?? parseJournalFile(name)) !== undefined;

/**
 * Takes a snapshot of a node's logs. The returned function puts it back, while the node is down.
 * The metadata and the vote stay current, so nothing tells the node that its logs are older.
 */
export function snapshotLogs(disk: DiskState): () => void {
  const snapshot = disk.clone();
  const folderOf = ({ tree }: DiskState) => tree.find(DATA_DIR, 'snapshot') as FolderNode;
  return () => {
    const [current, older] = [folderOf(disk), folderOf(snapshot)];
    for (const name of new Set([...current.entries.keys(), ...older.entries.keys()]))
      if (belongsToLogs(name)) disk.replaceEntry(current, name, older.entries.get(name));
  };
}
