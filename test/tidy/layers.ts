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
  ['model', pureModuleIn(0)],
  ['codec', moduleIn(1)],
  ['env', moduleIn(1)],
  ['config', moduleIn(1)],
  ['raft', pureModuleIn(1)],
  ['placement', pureModuleIn(1)],
  ['records', pureModuleIn(2)],
  ['telemetry', moduleIn(2)],
  ['object-store', moduleIn(2)],
  ['log', moduleIn(3)],
  ['metadata', pureModuleIn(3)],
  ['rpc', moduleIn(3)],
  ['coordinator', moduleIn(3)],
  ['quorum', moduleIn(4)],
  ['replication', moduleIn(4)],
  ['client', moduleIn(4)],
  ['access', pureModuleIn(4)],
  ['login', moduleIn(4)],
  ['controller', moduleIn(5)],
  ['operations', moduleIn(5)],
  ['group', pureModuleIn(5)],
  ['queue', pureModuleIn(5)],
  ['schedule', pureModuleIn(5)],
  ['transaction', pureModuleIn(5)],
  ['tier', moduleIn(5)],
  ['broker', moduleIn(6)],
  ['apply', moduleIn(6)],
  ['backup', moduleIn(6)],
  ['grpc', moduleIn(7)],
  ['gateway', moduleIn(7)],
  ['kafka', moduleIn(7)],
  ['console', moduleIn(7)],
  ['http', moduleIn(7)],
  ['server', moduleIn(8)],
  ['kafka-import', moduleIn(8)],
  ['cli', moduleIn(9)],
  ['testing', moduleIn(9)],
]);

/** Which module a package may be imported by; one that is in no list may not be imported. */
export const packageModules: ReadonlyMap<string, string> = new Map([
  ['@grpc/grpc-js', 'rpc'],
  ['@grpc/proto-loader', 'rpc'],
  ['@grpc/reflection', 'rpc'],
  ['grpc-health-check', 'rpc'],
  ['protobufjs', 'rpc'],
  ['level', 'env'],
  ['pino', 'telemetry'],
  ['@prometheus-io/client', 'telemetry'],
  ['@opentelemetry/api', 'client'],
  ['yaml', 'config'],
  ['@node-rs/crc32', 'codec'],
  ['@platformatic/wasm-utils', 'codec'],
  ['preact', 'console'],
  ['uplot', 'console'],
  ['valibot', 'console'],
  ['rolldown', 'console'],
  ['commander', 'cli'],
  ['age-encryption', 'object-store'],
  ['jose', 'login'],
  ['@aws-sdk/credential-provider-node', 'object-store'],
  ['aws4fetch', 'object-store'],
  ['openid-client', 'console'],
  ['node-forge', 'kafka-import'],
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
  ['codec', ['node:module']],
  // For CommonJS packages, for telling an IP address from a name, and for the names in
  // certificates.
  ['rpc', ['node:module', 'node:net', 'node:stream', 'node:tls']],
  ['kafka', ['node:net', 'node:tls']],
  ['kafka-import', ['node:net', 'node:tls']],
  // A clone bundles the page from its sources.
  ['console', ['node:fs/promises', 'node:module']],
  ['telemetry', ['node:module']],
  // For the modes of files, and for the library that signs requests.
  ['object-store', ['node:fs/promises', 'node:module', 'node:querystring']],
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
  if (from === 'env' || computingModules.includes(target)) return true;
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
