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
import { warnProcess } from '../../env/process-warning.ts';
import { replaceFile } from '../../env/replace-file.ts';
import { systemFiles } from '../../env/system-files.ts';
import type { CheckpointStore, SavedState } from '../api/projection.ts';
import { VarveError } from '../errors.ts';
import { revive, StateWriter } from './state-text.ts';

type Encoder = (saved: SavedState<unknown>, warn?: (line: string) => void) => Promise<Uint8Array>;

/** The encoder of one store, which warns at most once. */
function stateEncoder(): Encoder {
  const timers = new NodeTimers({ keepProcess: true });
  let hasWarned = false;
  return async ({ checkpoint, state }, warn = warnProcess) => {
    const writer = new StateWriter();
    const pieces = [Buffer.from(`{"checkpoint":${JSON.stringify(checkpoint)},"state":`)];
    let length = 0;
    for (const chunk of writer.chunks(state)) {
      if (length > 0) await nextTurn(timers);
      pieces.push(Buffer.from(chunk));
      length += pieces.at(-1)!.length;
      if (length + pieces[0]!.length + TAIL.length > constants.MAX_STRING_LENGTH) throw tooLarge();
    }
    if (writer.change !== undefined && !hasWarned) {
      hasWarned = true;
      warn(writer.change);
    }
    return Buffer.concat([...pieces, Buffer.from(writer.hasTags ? TAIL : '}')]);
  };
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

/** Keeps a state as JSON in a file, with its Maps, Sets, Dates, BigInts and bytes. */
export const fileCheckpoints = <State>(path: string): CheckpointStore<State> =>
  fileStore(path, systemFiles(), nodePath);

/** @param paths the rules for paths on this system */
export function fileStore<State>(
  path: string,
  files: FileSystem,
  paths: Pick<typeof nodePath, 'resolve' | 'dirname' | 'basename'>,
): CheckpointStore<State> {
  const full = paths.resolve(path);
  const folder = paths.dirname(full);
  const encode = stateEncoder();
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
    save: async (saved, warn) =>
      replaceFile(files, folder, paths.basename(full), await encode(saved, warn)),
  };
}

const KEY: Uint8Array = Buffer.from('state');

/** Like `fileCheckpoints`, but in a LevelDB folder, which is locked while it is open. */
export const levelCheckpoints = <State>(path: string): CheckpointStore<State> =>
  levelStore(nodePath.resolve(path), new NodeStores(systemFiles()));

export function levelStore<State>(full: string, stores: KeyValueStores): CheckpointStore<State> {
  const encode = stateEncoder();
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
    async save(saved, warn) {
      const value = await encode(saved, warn);
      await (await store()).batch([{ type: 'put', key: KEY, value }], { sync: true });
    },
    async close() {
      await (await opened)?.close();
      opened = undefined;
    },
  };
}
