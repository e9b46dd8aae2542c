// Reads the public API from the sources. With `isolatedDeclarations` that needs no type checker.
import { posix } from 'node:path';
import { isolatedDeclarationSync } from 'rolldown/experimental';
import { parseSync } from 'rolldown/utils';

export interface Declaration {
  readonly name: string;
  readonly path: string;
  /** Without comments. */
  readonly text: string;
  /** With its own comment, and those of its members. */
  readonly commented: string;
  readonly isConstant: boolean;
  /** The types and constants that it names. */
  readonly uses: readonly string[];
  /** Itself and its members, as far as they lack a comment. */
  readonly uncommented: readonly string[];
}

interface Module {
  readonly declared: Map<string, Declaration>;
  /** The paths of the files that names come from. */
  readonly imported: Map<string, string>;
  readonly exported: Set<string>;
}

export interface Api {
  /** By the path of the entry. */
  readonly exported: ReadonlyMap<string, readonly Declaration[]>;
  /** What the exports name, and no entry exports. */
  readonly hidden: readonly Declaration[];
}

export function readApi(entries: readonly string[], read: (path: string) => string): Api {
  const modules = new Map<string, Module>();
  const moduleAt = (path: string): Module => {
    if (!modules.has(path)) modules.set(path, parseModule(path, read(path)));
    return modules.get(path)!;
  };
  const find = (path: string, name: string): Declaration[] => {
    const { declared, imported } = moduleAt(path);
    if (imported.has(name)) return find(imported.get(name)!, name);
    return declared.has(name) ? [declared.get(name)!] : [];
  };
  const exportsOf = (path: string) =>
    [...moduleAt(path).exported].sort().flatMap((name) => find(path, name));
  const exported = new Map(entries.map((path) => [path, exportsOf(path)]));
  const all = new Set([...exported.values()].flat());
  const used = new Set(
    [...all].flatMap(({ path, uses }) => uses.flatMap((name) => find(path, name))),
  );
  return { exported, hidden: [...used].filter((each) => !all.has(each)) };
}

export const reportOf = ({ exported, hidden }: Api): string =>
  [...exported, ['constants from which those types are derived', hidden] as const]
    .flatMap(([title, declarations]) => [`// ${title}`, ...declarations.map(({ text }) => text)])
    .join('\n\n');

function parseModule(path: string, source: string): Module {
  const { code } = isolatedDeclarationSync(path, source, { stripInternal: true });
  const module: Module = { declared: new Map(), imported: new Map(), exported: new Set() };
  const lacksComment = ({ start }) => !code.slice(0, start).trimEnd().endsWith('*/');
  for (const statement of parseSync('module.d.ts', code).program.body) {
    const isExport = statement.type === 'ExportNamedDeclaration';
    const from = statement.source?.value;
    for (const { local } of statement.specifiers ?? []) {
      if (from?.startsWith('.')) module.imported.set(local.name, posix.join(path, '..', from));
      if (isExport) module.exported.add(local.name);
    }
    const node = statement.declaration ?? statement;
    const name = (node.declarations?.[0] ?? node).id?.name;
    // A type may have the name of the constant before it, from which it is derived.
    if (name === undefined || module.declared.has(name)) continue;
    if (isExport) module.exported.add(name);
    const members = (node.body?.body ?? []).filter(({ key }) => key?.type === 'Identifier');
    module.declared.set(name, {
      name,
      path,
      text: code
        .slice(node.start, node.end)
        .replace(/\s*\/\*\*.*?\*\//gs, '')
        .replaceAll('\t', '  '),
      commented: code.slice(
        lacksComment(statement) ? statement.start : code.lastIndexOf('/**', statement.start),
        statement.end,
      ),
      isConstant: node.type === 'VariableDeclaration',
      uses: namesIn(node),
      uncommented: [statement, ...members]
        .filter(lacksComment)
        .map(({ key }) => (key === undefined ? name : `${name}.${key.name}`)),
    });
  }
  return module;
}

export function namesIn(node): string[] {
  if (typeof node !== 'object' || node === null) return [];
  const named = node.typeName ?? node.exprName ?? node.expression;
  return [named?.name ?? [], ...Object.values(node).map(namesIn)].flat();
}
