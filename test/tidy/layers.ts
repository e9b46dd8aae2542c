import { type Import, importsOf, moduleOf, type SourceFile } from './source-files.ts';

export interface Module {
  readonly layer: number;
  /** No I/O, clock, randomness or `await`. */
  readonly isPure: boolean;
}

const moduleIn = (layer: number): Module => ({ layer, isPure: false });
const pureModuleIn = (layer: number): Module => ({ layer, isPure: true });

/**
 * The modules of `src/` and their layers. A module imports only from lower layers and from itself;
 * modules in one layer do not know each other.
 */
export const layers: ReadonlyMap<string, Module> = new Map([
  ['base/model', pureModuleIn(0)],
  ['base/codec', moduleIn(1)],
  ['base/env', moduleIn(1)],
  ['base/config', moduleIn(1)],
  ['core/raft', pureModuleIn(1)],
  ['core/placement', pureModuleIn(1)],
  ['core/records', pureModuleIn(2)],
  ['base/telemetry', moduleIn(2)],
  ['base/object-store', moduleIn(2)],
  ['core/log', moduleIn(3)],
  ['core/metadata', pureModuleIn(3)],
  ['base/rpc', moduleIn(3)],
  ['core/coordinator', moduleIn(3)],
  ['core/quorum', moduleIn(4)],
  ['core/replication', moduleIn(4)],
  ['client', moduleIn(4)],
  ['core/access', pureModuleIn(4)],
  ['core/login', moduleIn(4)],
  ['core/controller', moduleIn(5)],
  ['tools/operations', moduleIn(5)],
  ['core/group', pureModuleIn(5)],
  ['features/queues/rules', pureModuleIn(5)],
  ['features/schedules/rules', pureModuleIn(5)],
  ['core/transaction', pureModuleIn(5)],
  ['features/tiers', moduleIn(5)],
  ['core/broker', moduleIn(6)],
  ['features/backup', moduleIn(6)],
  ['features', moduleIn(7)],
  ['tools/console', moduleIn(7)],
  ['tools/apply', moduleIn(8)],
  ['api', moduleIn(8)],
  ['api/grpc', moduleIn(9)],
  ['api/gateway', moduleIn(9)],
  ['api/kafka', moduleIn(9)],
  ['api/http', moduleIn(9)],
  ['server', moduleIn(10)],
  ['features/kafka-import', moduleIn(10)],
  ['cli', moduleIn(11)],
  ['testing', moduleIn(11)],
]);

/** Which module a package may be imported by; one that is in no list may not be imported. */
export const packageModules: ReadonlyMap<string, string> = new Map([
  ['@grpc/grpc-js', 'base/rpc'],
  ['@grpc/proto-loader', 'base/rpc'],
  ['@grpc/reflection', 'base/rpc'],
  ['grpc-health-check', 'base/rpc'],
  ['protobufjs', 'base/rpc'],
  ['level', 'base/env'],
  ['pino', 'base/telemetry'],
  ['@prometheus-io/client', 'base/telemetry'],
  ['@opentelemetry/api', 'client'],
  ['yaml', 'base/config'],
  ['@node-rs/crc32', 'base/codec'],
  ['@platformatic/wasm-utils', 'base/codec'],
  ['preact', 'tools/console'],
  ['uplot', 'tools/console'],
  ['valibot', 'tools/console'],
  ['rolldown', 'tools/console'],
  ['commander', 'cli'],
  ['age-encryption', 'base/object-store'],
  ['jose', 'core/login'],
  ['@aws-sdk/credential-provider-node', 'base/object-store'],
  ['aws4fetch', 'base/object-store'],
  ['openid-client', 'tools/console'],
  ['node-forge', 'features/kafka-import'],
]);

/** Packages that only compute, which any module may import. The build bundles them. */
const computingPackages = ['@exodus/bytes', 'leven', 'tinyqueue'];

/** Modules of Node that compute and nothing else; pure modules do without them too. */
const computingModules = [
  'node:buffer',
  'node:crypto',
  'node:path',
  'node:url',
  'node:util',
  'node:zlib',
];

/** Modules of Node that modules outside `env/` may import beside the computing ones. */
export const nodeModules: ReadonlyMap<string, readonly string[]> = new Map([
  ['base/codec', ['node:module']],
  // For CommonJS packages, for telling an IP address from a name, and for the names in
  // certificates.
  ['base/rpc', ['node:module', 'node:net', 'node:stream', 'node:tls']],
  ['api/kafka', ['node:net', 'node:tls']],
  ['features/kafka-import', ['node:net', 'node:tls']],
  // A clone bundles the page from its sources.
  ['tools/console', ['node:fs/promises', 'node:module']],
  ['base/telemetry', ['node:module']],
  // For the modes of files, and for the library that signs requests.
  ['base/object-store', ['node:fs/promises', 'node:module', 'node:querystring']],
  [
    'server',
    [
      'node:fs/promises',
      'node:http',
      'node:module',
      'node:net',
      'node:os',
      'node:process',
      'node:v8',
    ],
  ],
  [
    'cli',
    // A cluster for trying things out has processes of its own.
    [
      ...['node:child_process', 'node:fs/promises', 'node:module', 'node:process'],
      ...['node:perf_hooks', 'node:readline', 'node:tty', 'node:v8', 'node:vm'],
    ],
  ],
  // A test broker has its files in memory, but reads the file for `apply` from the disk. The
  // others get past fake timers.
  [
    'testing',
    ['node:fs', 'node:module', 'node:net', 'node:perf_hooks', 'node:timers/promises', 'node:vm'],
  ],
]);

/** Imports that break the layers, lead out of `src/` or into no known module. */
export function checkLayers(files: readonly SourceFile[]): string[] {
  return files.flatMap((file) => {
    const from = moduleOf(file.path);
    const own = from === undefined ? undefined : layers.get(from);
    if (own === undefined) return [`${file.path} is in no module of the table of layers`];
    return importsOf(file)
      .filter((imported) => imported.isRelative)
      .flatMap(({ target }) => {
        const to = moduleOf(target);
        if (to === from) return [];
        const other = to === undefined ? undefined : layers.get(to);
        if (other === undefined) return [`${file.path} imports ${target}, which is in no module`];
        if (other.layer < own.layer) return [];
        return [`${file.path} (layer ${own.layer}) imports ${target} (layer ${other.layer})`];
      });
  });
}

/** Imports that lead from `base/` to anything else, or from `core/` to anything but `base/`. */
export function checkCore(files: readonly SourceFile[]): string[] {
  return files.flatMap((file) => {
    const [, top] = /^src\/(base|core)\//.exec(file.path) ?? [];
    if (top === undefined) return [];
    return importsOf(file)
      .filter(({ isRelative }) => isRelative)
      .filter(({ target }) => !target.startsWith('src/base/') && !target.startsWith(`src/${top}/`))
      .map(({ target }) => `${file.path} imports ${target}`);
  });
}

/** Packages and modules of Node imported by modules that may not. */
export function checkPackages(files: readonly SourceFile[]): string[] {
  const code = files.filter(({ path }) => !path.endsWith('.d.ts'));
  return code.flatMap((file) =>
    importsOf(file)
      .filter((imported) => !imported.isRelative && !imported.isTypeOnly)
      .filter((imported) => !isAllowed(moduleOf(file.path) ?? '', imported))
      .map(({ target }) => `${file.path} imports ${target}, which its module may not`),
  );
}

function isAllowed(from: string, { target }: Import): boolean {
  if (computingPackages.includes(packageOf(target))) return true;
  if (!target.startsWith('node:')) return packageModules.get(packageOf(target)) === from;
  if (layers.get(from)?.isPure) return false;
  if (from === 'base/env' || computingModules.includes(target)) return true;
  return nodeModules.get(from)?.includes(target) ?? false;
}

/** `@scope/name` of `@scope/name/part/of/it`. */
const packageOf = (target: string): string =>
  target
    .split('/')
    .slice(0, target.startsWith('@') ? 2 : 1)
    .join('/');

/** One circle of imports for each file that is first met on one; types count too. */
export function checkCircles(files: readonly SourceFile[]): string[] {
  const graph = importGraph(files, () => true);
  const done = new Set<string>();
  const circles: string[] = [];
  const visit = (path: string, trail: readonly string[]): void => {
    const met = trail.indexOf(path);
    if (met >= 0) circles.push([...trail.slice(met), path].join(' → '));
    if (met >= 0 || done.has(path)) return;
    for (const target of graph.get(path) ?? []) visit(target, [...trail, path]);
    done.add(path);
  };
  for (const file of files) visit(file.path, []);
  return circles;
}

/** Packages and modules of Node that importing `entry` loads, directly or not. */
export const loadedPackages = (files: readonly SourceFile[], entry: string): Set<string> =>
  new Set([...loadedBy(files, entry)].filter((target) => !target.startsWith('src/')));

/** The same, and the source files too. */
export function loadedBy(files: readonly SourceFile[], entry: string): Set<string> {
  const graph = importGraph(files, ({ isTypeOnly, isLazy }) => !isTypeOnly && !isLazy);
  const reached = new Set([entry]);
  // A set hands out what is added to it during the walk.
  for (const path of reached) for (const target of graph.get(path) ?? []) reached.add(target);
  return reached;
}

function importGraph(
  files: readonly SourceFile[],
  isWanted: (imported: Import) => boolean,
): Map<string, string[]> {
  return new Map(
    files.map((file) => [
      file.path,
      importsOf(file)
        .filter(isWanted)
        .map(({ target }) => target),
    ]),
  );
}
