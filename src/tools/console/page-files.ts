import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';

/** By the path of their URL. */
export type PageFiles = Readonly<Record<string, { readonly type: string; readonly body: string }>>;

const LIBRARIES = ['preact', 'uplot'];

/**
 * Bundles the page from its sources, so that a clone needs no build step. The build of the package
 * replaces this module with its result.
 */
export async function pageFiles(): Promise<PageFiles> {
  const { build } = await import('rolldown');
  const { output } = await build({
    input: own('main.tsx'),
    platform: 'browser',
    write: false,
    output: { minify: true },
  });
  const licenses = await read(...LIBRARIES.map((name) => ofLibrary(name, 'LICENSE')));
  const script = `${output[0].code}\n/* Includes ${LIBRARIES.join(' and ')}.\n\n${licenses}*/\n`;
  const style = await read(ofLibrary('uplot', 'dist/uPlot.min.css'), own('style.css'));
  return {
    '/': { type: 'text/html; charset=utf-8', body: await read(own('index.html')) },
    '/console/main.js': { type: 'text/javascript; charset=utf-8', body: script },
    '/console/style.css': { type: 'text/css; charset=utf-8', body: style },
    '/console/icon.svg': { type: 'image/svg+xml', body: await read(own('icon.svg')) },
  };
}

const own = (name: string): string => fileURLToPath(new URL(`page/${name}`, import.meta.url));

const ofLibrary = (library: string, name: string): string =>
  createRequire(import.meta.url)
    .resolve(`${library}/package.json`)
    .replace(/package\.json$/, name);

const read = async (...paths: readonly string[]): Promise<string> =>
  (await Promise.all(paths.map((path) => readFile(path, 'utf8')))).join('\n');
