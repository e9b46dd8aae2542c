import { argumentError } from '../errors.ts';

const paths = new WeakMap<object, string>();
/** The paths that open projections of this process have. */
const taken = new Set<string>();

/** Notes where a store keeps its state. */
export function withPath<Store extends object>(store: Store, path: string): Store {
  paths.set(store, path);
  return store;
}

/**
 * Two projections with one file would each load the other's state. Returns a function that frees
 * the path, and may be called again.
 */
export function takePath(store: object | undefined): () => void {
  let path = store && paths.get(store);
  if (path !== undefined && taken.has(path))
    throw argumentError(`another open projection saves to ${path}; give each its own path`);
  if (path !== undefined) taken.add(path);
  return () => {
    if (path !== undefined) taken.delete(path);
    path = undefined;
  };
}
