import { expect, test } from 'vitest';
import {
  checkCircles,
  checkCore,
  checkLayers,
  checkPackages,
  layers,
  loadedPackages,
} from './layers.ts';
import { filesUnder, importsOf, moduleOf, type SourceFile } from './source-files.ts';

const sources = filesUnder('src', ['.ts', '.tsx']);
const inModules = sources.filter((file) => moduleOf(file.path) !== undefined);

const file = (path: string, text: string): SourceFile => ({ path, text });

test('there is something to check', () => {
  expect(sources.length).toBeGreaterThan(30);
  expect(sources.flatMap(importsOf).length).toBeGreaterThan(60);
});

test('every source file is in a module of the table', () => {
  const modules = new Set(sources.map(({ path }) => moduleOf(path) ?? path));
  expect([...modules].filter((name) => !layers.has(name))).toEqual([]);
});

test('the map in src/README.md shows every module that is there in its layer', () => {
  const map = filesUnder('src', ['.md']).find(({ path }) => path === 'src/README.md')?.text ?? '';
  const shown = [...map.matchAll(/^\| (\d+) \| (.+?) \|/gm)].flatMap(([, layer, cell]) =>
    [...cell!.matchAll(/`([\w/-]+)\/`/g)].map(([, name]) => ({
      name: name!,
      layer: Number(layer),
      isPure: cell!.includes('(pure)'),
    })),
  );
  expect(shown).toEqual(shown.map(({ name }) => ({ name, ...layers.get(name) })));
  const modules = new Set(inModules.map(({ path }) => moduleOf(path)!));
  expect([...modules].filter((module) => !shown.some(({ name }) => name === module))).toEqual([]);
});

test('modules import only from lower layers', () => {
  expect(checkLayers(inModules)).toEqual([]);
});

test('the core imports no feature, and the base nothing but itself', () => {
  expect(checkCore(sources)).toEqual([]);
  const wrong = [
    file('src/core/broker/a.ts', "import type { B } from '../../features/queues/rules/b.ts';"),
    file('src/base/rpc/a.ts', "import '../../core/records/b.ts';"),
  ];
  expect(checkCore(wrong)).toHaveLength(2);
});

test('packages and modules of Node are imported only by the modules that may', () => {
  expect(checkPackages(inModules)).toEqual([]);
});

test('no circle of imports', () => {
  expect(checkCircles(sources)).toEqual([]);
});

test('a node starts without the libraries of the console', () => {
  expect(loadedPackages(sources, 'src/tools/console/web-console.ts')).toContain('valibot');
  expect(loadedPackages(sources, 'src/server/main.ts')).not.toContain('valibot');
});

test('the client library loads neither broker parts nor native code', () => {
  const loaded = loadedPackages(sources, 'src/client/main.ts');
  const unwanted = [
    'pino',
    '@prometheus-io/client',
    'level',
    'commander',
    'yaml',
    '@node-rs/crc32',
  ];
  expect(unwanted.filter((name) => loaded.has(name))).toEqual([]);
});

test('every way to import is seen, comments and texts are not', () => {
  const text = `
    import { a } from './a.ts';
    import type { B } from './b.ts';
    import c, {
      type D,
    } from '../../base/codec/c.ts';
    import * as e from 'node:fs';
    import 'side-effect';
    export { f } from './f.ts';
    export * from './g.ts';
    const h = await import('./h.ts');
    const i = createRequire(import.meta.url)('./unseen.ts'), j = require('@node-rs/crc32');
    // import { x } from './comment.ts';
    /* import { x } from './comment.ts'; */
    const text = "import { x } from './text.ts'";
    const url = 'https://example.org'; import { z } from './z.ts';
  `;
  const found = importsOf(file('src/core/log/x.ts', text));
  expect(found.map(({ target }) => target)).toEqual([
    'src/core/log/a.ts',
    'src/core/log/b.ts',
    'src/base/codec/c.ts',
    'node:fs',
    'side-effect',
    'src/core/log/f.ts',
    'src/core/log/g.ts',
    'src/core/log/z.ts',
    'src/core/log/h.ts',
    '@node-rs/crc32',
  ]);
  expect(found.filter(({ isTypeOnly }) => isTypeOnly)).toHaveLength(1);
  expect(found.filter(({ isLazy }) => isLazy)).toHaveLength(2);
});

test.each([
  [
    'src/core/log/a.ts',
    "import '../broker/b.ts';",
    'src/core/log/a.ts (layer 3) imports src/core/broker/b.ts',
  ],
  [
    'src/core/log/a.ts',
    "import type { B } from '../../base/rpc/b.ts';",
    'src/base/rpc/b.ts (layer 3)',
  ],
  ['src/core/log/a.ts', "import '../../drawer/b.ts';", 'src/drawer/b.ts, which is in no module'],
  [
    'src/core/log/a.ts',
    "import '../../../test/support/b.ts';",
    'test/support/b.ts, which is in no module',
  ],
  ['src/utils/a.ts', '', 'src/utils/a.ts is in no module'],
])('%s with %j breaks the layers', (path, text, message) => {
  expect(checkLayers([file(path, text)])).toEqual([expect.stringContaining(message)]);
});

test('importing downwards and within the module is fine', () => {
  const text = "import '../../base/model/ids.ts'; import './other.ts';";
  expect(checkLayers([file('src/core/log/a.ts', text)])).toEqual([]);
});

test.each([
  ['src/core/log/a.ts', "import { pino } from 'pino';"],
  ['src/core/log/a.ts', "import { open } from 'node:fs/promises';"],
  ['src/core/broker/a.ts', "const grpc = await import('@grpc/grpc-js');"],
  ['src/core/records/a.ts', "import { createHash } from 'node:crypto';"],
  ['src/core/log/a.ts', "import lodash from 'lodash';"],
  ['src/client/a.ts', "import { readFileSync } from 'fs';"],
])('%s may not %j', (path, text) => {
  expect(checkPackages([file(path, text)])).toHaveLength(1);
});

test('what belongs to a module, and types of it anywhere, may be imported', () => {
  expect(
    checkPackages([
      file('src/base/telemetry/a.ts', "import { pino } from 'pino';"),
      file('src/base/env/a.ts', "import { open } from 'node:fs/promises';"),
      file('src/base/rpc/a.ts', "import { x } from '@grpc/grpc-js/build/src/x.js';"),
      file('src/server/a.ts', "import type { AddressInfo } from 'node:net';"),
    ]),
  ).toEqual([]);
});

test('a circle is found and shown', () => {
  const circle = [
    file('src/core/log/a.ts', "import './b.ts';"),
    file('src/core/log/b.ts', "import { type C } from './c.ts';"),
    file('src/core/log/c.ts', "import type { B } from './b.ts';"),
  ];
  expect(checkCircles(circle)).toEqual([
    'src/core/log/b.ts → src/core/log/c.ts → src/core/log/b.ts',
  ]);
});

test('what is loaded is found through other files, but not through types and lazy imports', () => {
  const files = [
    file('src/client/main.ts', "import './b.ts'; import type { X } from './c.ts';"),
    file('src/client/b.ts', "import 'level'; await import('./c.ts');"),
    file('src/client/c.ts', "import 'pino';"),
  ];
  expect([...loadedPackages(files, 'src/client/main.ts')]).toEqual(['level']);
});

test('the listeners of clients see the use cases, and neither the broker nor the image', () => {
  const hidden =
    /\/(broker\/(broker|broker-services|use-cases\/use-case)|feature-services|metadata\/image)\.ts$/;
  const listeners = sources.filter(({ path }) =>
    /^src\/(api\/(grpc|gateway|kafka)|tools\/console)\//.test(path),
  );
  expect(listeners.length).toBeGreaterThan(50);
  const seeing = listeners.filter((each) =>
    importsOf(each).some(({ target }) => hidden.test(target)),
  );
  expect(seeing.map(({ path }) => path)).toEqual([]);
});
