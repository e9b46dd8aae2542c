// The bundler would make a file for each set of commands that share a module. Node needs half a
// millisecond for each, so this puts the client and the server into a few large ones.
import { firstChunk } from './portable.mjs';

/** The parts that a process may load without the others, by their first modules. */
const PARTS = {
  cli: /\/src\/cli\/run-process\.ts$/,
  // Not those that run a node or read its files: they may load the whole server.
  commands: /\/cli\/commands\/(?!start|local|backup|log-|snapshot-|quorum-re[cj]|config-docs)/,
  client: /\/src\/client\/main\.ts$/,
  // The embedded broker is the server without the libraries for logs and metrics.
  server: /\/src\/testing\/main\.ts$/,
};

/** Modules that the same parts import share a chunk. So no two chunks import each other. */
function chunkOf(id, graph) {
  if (graph.getModuleInfo(id).isEntry || id.includes('/src/testing/')) return null;
  const importers = importersOf(id, graph);
  const parts = Object.keys(PARTS).filter((part) => importers.some((by) => PARTS[part].test(by)));
  // The commands need the client anyway.
  if (parts.includes('client')) return parts.filter((part) => part !== 'commands').join('-');
  return parts.includes('server') ? parts.join('-') : null;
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
