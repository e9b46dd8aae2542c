import { constants } from 'node:buffer';
import * as nodePath from 'node:path';
import { nextTurn } from '../../env/abortable.ts';
import { NodeStores } from '../../env/node-stores.ts';
import { NodeTimers } from '../../env/node-timers.ts';
import {
  FileError,
  type FileSystem,
  type KeyValueStore,
  type KeyValueStores,
} from '../../env/ports.ts';
import { replaceFile } from '../../env/replace-file.ts';
import { systemFiles } from '../../env/system-files.ts';
import type { CheckpointStore, SavedState } from '../api/projection.ts';
import { VarveError } from '../errors.ts';
import { revive, StateWriter } from './state-text.ts';
import { withPath } from './store-paths.ts';

async function encode({ checkpoint, state }: SavedState<unknown>): Promise<Uint8Array> {
  const timers = new NodeTimers({ keepProcess: true });
  const writer = new StateWriter();
  const pieces = [Buffer.from(`{"checkpoint":${JSON.stringify(checkpoint)},"state":`)];
  let length = 0;
  for (const chunk of writer.chunks(state)) {
    if (length > 0) await nextTurn(timers);
    pieces.push(Buffer.from(chunk));
    length += pieces.at(-1)!.length;
    if (length + pieces[0]!.length + TAIL.length > constants.MAX_STRING_LENGTH) throw tooLarge();
  }
  return Buffer.concat([...pieces, Buffer.from(writer.hasTags ? TAIL : '}')]);
}

/** Without it a state is plain JSON, whatever keys it has. */
const TAIL = ',"tagged":true}';

const tooLarge = (): VarveError =>
  new VarveError(
    'SERIALIZATION_FAILED',
    `the state takes more than ${constants.MAX_STRING_LENGTH} bytes, and could not be loaded; give the projection a \`store\` of your own`,
  );

function parsed<State>(bytes: Uint8Array, path: string): SavedState<State> {
  try {
    const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
    const { checkpoint, state, tagged } = JSON.parse(text);
    // The next save would overwrite a file that is not a checkpoint.
    if (!Array.isArray(checkpoint?.offsets)) throw new TypeError('it has no checkpoint');
    return { checkpoint, state: tagged === true ? revive(state) : state };
  } catch (cause) {
    const text = `${path} is not a saved state; delete it to begin with the first record`;
    throw new VarveError('INVALID_ARGUMENT', text, { cause });
  }
}

const at = <Store extends object>(path: string, store: Store): Store =>
  withPath(store, nodePath.resolve(path));

/** Keeps a state as JSON in a file, with its Maps, Sets, Dates, BigInts and bytes. */
export const fileCheckpoints = <State>(path: string): CheckpointStore<State> =>
  at(path, fileStore(path, systemFiles(), nodePath));

/** @param paths the rules for paths on this system */
export function fileStore<State>(
  path: string,
  files: FileSystem,
  paths: Pick<typeof nodePath, 'resolve' | 'dirname' | 'basename'>,
): CheckpointStore<State> {
  const full = paths.resolve(path);
  const folder = paths.dirname(full);
  return {
    async load() {
      try {
        return parsed<State>(await files.readFile(full), full);
      } catch (error) {
        if (!(error instanceof FileError && error.code === 'ENOENT')) throw error;
        if ((await files.stat(folder)) !== undefined) return undefined;
        // Otherwise the error would show only at the first save.
        throw new VarveError('INVALID_ARGUMENT', `there is no folder ${folder}; make it first`);
      }
    },
    save: async (saved) => replaceFile(files, folder, paths.basename(full), await encode(saved)),
  };
}

const KEY: Uint8Array = Buffer.from('state');

/** Like `fileCheckpoints`, but in a LevelDB folder, which is locked while it is open. */
export const levelCheckpoints = <State>(path: string): CheckpointStore<State> =>
  at(path, levelStore(nodePath.resolve(path), new NodeStores(systemFiles())));

export function levelStore<State>(full: string, stores: KeyValueStores): CheckpointStore<State> {
  let opened: Promise<KeyValueStore> | undefined;
  const store = (): Promise<KeyValueStore> => {
    opened ??= stores.open(full);
    return opened;
  };
  return {
    async load() {
      const bytes = await (await store()).get(KEY);
      return bytes === undefined ? undefined : parsed<State>(bytes, full);
    },
    async save(saved) {
      const value = await encode(saved);
      await (await store()).batch([{ type: 'put', key: KEY, value }], { sync: true });
    },
    async close() {
      await (await opened)?.close();
      opened = undefined;
    },
  };
}
