// The bundler would make a file for each set of commands that share a module. Node needs half a
// millisecond for each, so this puts the client and the server into a few large ones.
import { firstChunk } from './portable.mjs';

// The parts that a process may load without the others, by their first modules.
const CLI = /\/src\/cli\/run-process\.ts$/;
const CLIENT = /\/src\/client\/main\.ts$/;
const NODE = /\/src\/server\/server\.ts$/;
/** The embedded broker is the server without the libraries for logs and metrics. */
const SERVER = /\/src\/testing\/main\.ts$/;

/**
 * A chunk has all that its modules import, except what an earlier one here has. So none form a
 * cycle.
 */
function chunkOf(id, graph) {
  if (graph.getModuleInfo(id).isEntry || id.includes('/src/testing/')) return null;
  const importers = importersOf(id, graph);
  const isIn = (part) => importers.some((importer) => part.test(importer));
  if (!isIn(CLIENT) && !isIn(SERVER)) return null;
  if (isIn(CLI)) return isIn(CLIENT) ? 'base' : 'settings';
  if (isIn(CLIENT)) return isIn(NODE) ? 'protocol' : 'client';
  return 'server';
}

/** The module itself, and all that load it through static imports. */
function importersOf(id, graph) {
  const found = new Set([id]);
  for (const each of found) {
    for (const importer of graph.getModuleInfo(each).importers) found.add(importer);
  }
  return [...found];
}

export const codeSplitting = {
  groups: [firstChunk, { name: chunkOf, debugName: 'parts' }],
  includeDependenciesRecursively: false,
};
