// Goes into the package, where it runs before all other code. It knows what differs when a user's
// bundler has copied the package into one file.
import modules from 'node:module';
import urls from 'node:url';

/** In a CommonJS bundle `import.meta` is empty. */
export const moduleUrl = import.meta.url ?? urls.pathToFileURL(__filename).href;

/**
 * Loads a package that no bundler may see, because it has native code or reads files of its own.
 */
export function requireInstalled(name) {
  const load = modules.createRequire(moduleUrl);
  try {
    load.resolve(name);
  } catch (cause) {
    throw new Error(
      `varve needs the package ${name} for this, and cannot find it from ${moduleUrl}. A bundle cannot contain it: install varve beside the bundle and leave it out of the bundle (esbuild --external:varve)`,
      { cause },
    );
  }
  return load(name);
}

// In an ES module bundle, esbuild gives CommonJS libraries such as grpc-js a `require` that throws
// unless there is a global one. No other program gets this global.
if (typeof require === 'function') {
  try {
    require('node:module');
  } catch {
    globalThis.require ??= modules.createRequire(moduleUrl);
  }
}
