import { isAbsolute } from 'node:path';
import { fileURLToPath } from 'node:url';
import { nodeHttp } from '../env/http-request.ts';
import type { KeyFile } from './age-key.ts';
import { FolderStore } from './folder-store.ts';
import { type S3Deps, S3Store } from './s3-store.ts';
import { SharedFolderStore } from './shared-folder-store.ts';
import { type Store, StoreError } from './store.ts';

export type StoreDeps = Omit<S3Deps, 'http'>;

/** The size of libuv's thread pool unless `UV_THREADPOOL_SIZE` is set. */
const DEFAULT_THREADS = 4;
/** A folder that hangs leaves the rest of the pool to the logs. */
const FOLDER_SHARE_OF_THREADS = 1 / 4;

/** A bucket or a folder. Undefined for a URL of another kind. */
export function storeAt(location: string, deps: StoreDeps): Store | undefined {
  if (location.startsWith('s3://')) return new S3Store(location, { ...deps, http: nodeHttp });
  // One letter is a drive of Windows.
  return /^\w{2,}:\//.test(location) ? undefined : new FolderStore(location, deps.random);
}

/**
 * The store of a broker. It makes no request and touches no folder, so a node starts while the
 * store is away.
 * @throws StoreError for a bad location, missing credentials or a bad key
 */
export async function openRemoteStore(
  { location, key }: { location: string; key?: KeyFile | undefined },
  deps: StoreDeps,
): Promise<Store> {
  let store = storeAt(withoutFileScheme(location), deps);
  if (store === undefined || (store instanceof FolderStore && !isAbsolute(store.location)))
    throw new StoreError(
      `${location} must be s3://BUCKET/PREFIX, an absolute path or file:///PATH`,
    );
  if (store instanceof FolderStore) store = new SharedFolderStore(store, folderThreads(deps));
  if (key === undefined) return store;
  const { AgeKey } = await import('./age-key.ts');
  const { AgeStore } = await import('./age-store.ts');
  return new AgeStore(store, await AgeKey.parse(key), deps.timers);
}

function withoutFileScheme(location: string): string {
  try {
    return location.startsWith('file:///') ? fileURLToPath(location) : location;
  } catch (cause) {
    throw new StoreError(`${location} names no folder; give its absolute path`, { cause });
  }
}

function folderThreads({ variables }: StoreDeps): number {
  const threads = Number(variables['UV_THREADPOOL_SIZE']) || DEFAULT_THREADS;
  return Math.max(1, Math.floor(threads * FOLDER_SHARE_OF_THREADS));
}
