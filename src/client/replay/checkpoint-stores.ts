import { constants } from 'node:buffer';
import * as nodePath from 'node:path';
import { nextTurn } from '../../base/env/abortable.ts';
import { NodeRandom } from '../../base/env/node-random.ts';
import { NodeStores } from '../../base/env/node-stores.ts';
import { NodeTimers } from '../../base/env/node-timers.ts';
import {
  FileError,
  type FileSystem,
  type KeyValueStore,
  type KeyValueStores,
} from '../../base/env/ports.ts';
import { randomId } from '../../base/env/random-id.ts';
import { replaceFile } from '../../base/env/replace-file.ts';
import { systemFiles } from '../../base/env/system-files.ts';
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
  const name = paths.basename(full);
  // Two instances of a service may save at the same moment.
  const suffix = `.${randomId(new NodeRandom())}.tmp`;
  let isTidy = false;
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
    async save(saved) {
      await replaceFile(files, folder, name, await encode(saved), suffix);
      // Another instance may remove the same files, and a folder need not be readable.
      if (!isTidy) await removeLeftOvers(files, folder, name).catch(() => {});
      isTidy = true;
    },
  };
}

/** No save takes so long. */
const LEFT_OVER_MS = 3_600_000;

/** Removes what instances have left that were killed during a save. */
async function removeLeftOvers(files: FileSystem, folder: string, name: string): Promise<void> {
  const timeOf = async (file: string): Promise<number> =>
    (await files.stat(`${folder}/${file}`))?.modifiedMs ?? Number.NaN;
  const beforeMs = (await timeOf(name)) - LEFT_OVER_MS;
  for (const file of await files.list(folder)) {
    const isOfSave = file.startsWith(name) && /^\.[\w-]{22}\.tmp$/.test(file.slice(name.length));
    if (isOfSave && (await timeOf(file)) < beforeMs) await files.removeFile(`${folder}/${file}`);
  }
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
