import { resolve } from 'node:path';
import { NodeFiles } from '../env/node-files.ts';
import { NodeStores } from '../env/node-stores.ts';
import { FileError } from '../env/ports.ts';
import { replaceFile } from '../env/replace-file.ts';
import { VarveError } from './errors.ts';
import type { Checkpoint } from './replay.ts';

/** A state, and the records that have led to it. */
export interface SavedState<State> {
  readonly checkpoint: Checkpoint;
  readonly state: State;
}

/** Keeps a state together with its checkpoint: after a crash it has both from before, or both new. */
export interface CheckpointStore<State> {
  /** Undefined if nothing was saved yet. */
  load(): Promise<SavedState<State> | undefined>;
  save(saved: SavedState<State>): Promise<void>;
  close?(): Promise<void>;
}

const textOf = <State>(saved: SavedState<State>): Uint8Array => Buffer.from(JSON.stringify(saved));

function parsed<State>(bytes: Uint8Array, path: string): SavedState<State> {
  try {
    const saved = JSON.parse(Buffer.from(bytes).toString()) as SavedState<State>;
    // The next save would overwrite a file of something else.
    if (!Array.isArray(saved.checkpoint?.offsets)) throw new TypeError('it has no checkpoint');
    return saved;
  } catch (cause) {
    const text = `${path} is no saved state; delete it to begin with the first record`;
    throw new VarveError('INVALID_ARGUMENT', text, { cause });
  }
}

/** Keeps a state as JSON in a file. */
export function fileCheckpoints<State>(path: string): CheckpointStore<State> {
  const files = new NodeFiles();
  const full = resolve(path);
  const cut = full.lastIndexOf('/');
  const folder = full.slice(0, cut) || '/';
  return {
    async load() {
      try {
        return parsed<State>(await files.readFile(full), full);
      } catch (error) {
        if (!(error instanceof FileError && error.code === 'ENOENT')) throw error;
        if ((await files.stat(folder)) !== undefined) return undefined;
        // Otherwise nobody would hear of it before the last save.
        throw new VarveError('INVALID_ARGUMENT', `there is no folder ${folder}; make it first`);
      }
    },
    save: (saved) => replaceFile(files, folder, full.slice(cut + 1), textOf(saved)),
  };
}

const KEY: Uint8Array = Buffer.from('state');

/** Keeps a state as JSON in a LevelDB folder, which nobody else can open meanwhile. */
export function levelCheckpoints<State>(path: string): CheckpointStore<State> {
  const full = resolve(path);
  const stores = new NodeStores(new NodeFiles());
  let opened: ReturnType<NodeStores['open']> | undefined;
  const store = (): ReturnType<NodeStores['open']> => {
    opened ??= stores.open(full);
    return opened;
  };
  return {
    async load() {
      const bytes = await (await store()).get(KEY);
      return bytes === undefined ? undefined : parsed<State>(bytes, full);
    },
    async save(saved) {
      await (await store()).batch([{ type: 'put', key: KEY, value: textOf(saved) }], {
        sync: true,
      });
    },
    async close() {
      await (await opened)?.close();
      opened = undefined;
    },
  };
}
