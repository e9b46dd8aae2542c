import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { parseSync } from 'rolldown/utils';
import { Errors } from '../../../src/base/model/errors.ts';
import { type Declaration, namesIn, readApi } from '../api.ts';
import { root } from '../source-files.ts';
import { code, link, type Pages, page, prose, table } from './markdown.ts';
import { advancedCalls } from './secondary.ts';

/** Each file of `client/api/` has a page. These are the pages of what is declared elsewhere. */
const ELSEWHERE: [path: RegExp, page: string][] = [
  [/^src\/testing\//, 'testing'],
  [/^src\/(server|base\/config)\//, 'server'],
  [/errors/, 'errors'],
  [/acl|grants/, 'admin-access'],
  [/compression|partitioner/, 'producer'],
  [/checkpoint|postgres/, 'projection'],
  [/serializer/, 'serialization'],
  [/record|ids/, 'records'],
];

const ADVANCED = 'advanced';

const pageOf = (declaration: Declaration): string =>
  advancedTypes.has(declaration.name) ? ADVANCED : homeOf(declaration);

const homeOf = ({ path }: Declaration): string =>
  path.startsWith('src/client/api/')
    ? posix.basename(path, '.ts')
    : (ELSEWHERE.find(([pattern]) => pattern.test(path))?.[1] ?? 'client');

const entries = ['client', 'testing', 'server'].map((module) => `src/${module}/main.ts`);
const { exported, hidden } = readApi(entries, (path) => readFileSync(root + path, 'utf8'));
const byName = new Map([...exported.values()].flat().map((each) => [each.name, each]));

export function apiPages(): Pages {
  const sorted = [...byName.values()].sort((a, b) => rank(a) - rank(b));
  const byPage = Map.groupBy(sorted, pageOf);
  const groups = [...byPage]
    .filter(([name]) => name !== ADVANCED)
    .sort(([a], [b]) => (a < b ? -1 : 1));
  const index = page('TypeScript API', [
    `Begin with ${linksTo(['connect'])}, which gives a ${linksTo(['Client'])}.`,
    table(
      ['page', 'exports'],
      groups.map(([name, all]) => [
        `[${titleOf(name)}](${name}.md)`,
        linksTo(all.map((each) => each.name)),
      ]),
    ),
    `Most programs need none of the [advanced calls](${ADVANCED}.md).`,
  ]);
  return [
    ['api/README.md', index],
    [`api/${ADVANCED}.md`, advancedPage(byPage.get(ADVANCED)!)],
    ...groups.map(([name, all]): Pages[number] => {
      const entry = { testing: 'varve/testing', server: 'varve' }[name] ?? 'varve/client';
      const more = name.startsWith('admin') ? `, and the [advanced calls](${ADVANCED}.md)` : '';
      const intro = `Import these from ${code(entry)}. See also [the whole API](README.md)${more}.`;
      return [`api/${name}.md`, page(titleOf(name), [intro, ...all.flatMap(section)])];
    }),
  ];
}

function advancedPage(types: readonly Declaration[]): string {
  return page('Advanced calls', [
    'Most programs need none of these. The methods of `Admin` are those on which the command and the console are built, so use them for tools of your own. Import the types from `varve/client`. See also [the main API](README.md).',
    ...Object.entries(advancedCalls).flatMap(([owner, names]) => [
      `## Methods of ${owner}`,
      ...methodSections(
        owner,
        names.flatMap((name) => advancedMethod(owner, name)),
      ),
    ]),
    ...types.flatMap(section),
  ]);
}

/** Its overloads, in the interface or in one that it extends. */
function advancedMethod(owner: string, name: string) {
  const found = familyOf(owner).flatMap((each) =>
    allPartsOf(byName.get(each)!).members.filter((member) => member.name === name),
  );
  if (found.length === 0) throw new Error(`${owner} has no method ${name}`);
  return found;
}

const familyOf = (name: string): string[] => [
  name,
  ...allPartsOf(byName.get(name)!).bases.filter((base) => byName.has(base)),
];

/** The names of the methods that an interface does not show on its own page. */
const advancedIn = (name: string): readonly string[] =>
  Object.entries(advancedCalls).flatMap(([owner, names]) =>
    familyOf(owner).includes(name) ? names : [],
  );

/** The types that these name, directly or not, in the main reference. */
function reachedFrom(names: readonly string[]): Set<string> {
  const reached = new Set(names.filter((name) => byName.has(name)));
  for (const name of reached) {
    const { uses, members } = partsOf(byName.get(name)!);
    for (const used of [uses, ...members.map((each) => each.uses)].flat())
      if (byName.has(used)) reached.add(used);
  }
  return reached;
}

/** What only advanced calls use, and the interfaces that have no other methods. */
function findAdvancedTypes(): Set<string> {
  const methods = Object.entries(advancedCalls).flatMap(([owner, names]) =>
    names.flatMap((name) => advancedMethod(owner, name)),
  );
  const used = reachedFrom(methods.flatMap(({ uses }) => uses));
  const main = reachedFrom([...byName.keys()].filter((name) => !used.has(name)));
  const emptied = Object.keys(advancedCalls)
    .flatMap((owner) => familyOf(owner).slice(1))
    .filter((name) => advancedIn(name).length > 0)
    .filter((name) => partsOf(byName.get(name)!).members.length === 0);
  return used.difference(main).union(new Set(emptied));
}

const titleOf = (name: string): string =>
  name[0]!.toUpperCase() + name.slice(1).replace('dmin-', 'dmin: ').replace('-', ' ');

/** What a program calls comes before the types of its arguments. */
function rank(declaration: Declaration): number {
  if (/^declare (function|const|class)/.test(declaration.text)) return 0;
  if (declaration.name.toLowerCase() === pageOf(declaration).replace('-', '')) return 1;
  return /^ +\w+[(<]/m.test(declaration.text) ? 2 : 3;
}

const linksTo = (names: readonly string[]): string =>
  [...new Set(names)]
    .flatMap((name) => byName.get(name) ?? [])
    .map((each) => link(each.name, `${pageOf(each)}.md`))
    .join(', ');

const see = (names: readonly string[]): string => linksTo(names).replace(/.+/, 'See $&.');

function section(declaration: Declaration): string[] {
  const { head, comment, uses, bases, members } = partsOf(declaration);
  const { methods = [], fields = [] } = Object.groupBy(members, ({ isMethod }) =>
    isMethod ? 'methods' : 'fields',
  );
  return [
    `## ${declaration.name}`,
    head === `interface ${declaration.name}` ? '' : code(head),
    comment,
    see(uses.filter((name) => !bases.includes(name))),
    ...hidden.filter(({ name }) => uses.includes(name)).map(valuesOf),
    table(
      ['field', 'meaning'],
      fields.map((field) => [code(field.text), `${field.comment} ${see(field.uses)}`]),
    ),
    table(['inherits from', 'members'], bases.flatMap(inherited)),
    ...methodSections(declaration.name, methods),
  ];
}

const methodSections = (owner: string, methods): string[] =>
  [...Map.groupBy(methods, ({ name }) => name)].flatMap(([name, overloads]) => [
    `### ${owner}.${name}`,
    ...overloads.flatMap((each) => [code(each.text), each.comment, see(each.uses)]),
  ]);

function inherited(base: string): string[][] {
  if (!byName.has(base)) return [];
  const { members, bases } = partsOf(byName.get(base)!);
  const names = new Set(members.map(({ name }) => code(name)));
  const own = names.size > 0 ? [[linksTo([base]), [...names].join(', ')]] : [];
  return [...own, ...bases.flatMap(inherited)];
}

/** The values of a constant from which a public type is derived. */
function valuesOf(constant: Declaration): string {
  if (constant.path === 'src/base/model/errors.ts') {
    const rows = Object.values(Errors).map(({ name, code: number, retriable, message }) => [
      code(name),
      `${number}`,
      retriable ? 'yes' : 'no',
      prose(message),
    ]);
    return table(['code', 'number', 'retriable', 'meaning'], rows);
  }
  const { head, members } = partsOf(constant);
  const rows = members.map(({ name, comment }) => [code(name), comment]);
  return table(['value', 'meaning'], rows) || code(head);
}

/** Without the advanced methods. */
function partsOf(declaration: Declaration) {
  const parts = allPartsOf(declaration);
  const advanced = advancedIn(declaration.name);
  return { ...parts, members: parts.members.filter(({ name }) => !advanced.includes(name)) };
}

const parsed = new Map<Declaration, ReturnType<typeof parse>>();
const allPartsOf = (declaration: Declaration) => parsed.getOrInsertComputed(declaration, parse);

function parse({ commented }: Declaration) {
  const { program, comments } = parseSync('declaration.d.ts', commented);
  const [statement] = program.body;
  const node = statement.declaration ?? statement;
  const commentOf = ({ start }): string => {
    const last = comments.findLast(({ end }) => end <= start);
    return last && commented.slice(last.end, start).trim() === '' ? markdownOf(last.value) : '';
  };
  const textOf = (start: number, end: number): string =>
    commented
      .slice(start, end)
      .replace(/\/\*\*.*?\*\/|^(declare|readonly) |(?<=<)\s+|\s+(?=>)|[; ]$/gs, '');
  return {
    head: textOf(node.start, node.body?.start ?? node.end),
    comment: commentOf(statement),
    uses: namesIn({ ...node, body: undefined }),
    bases: (node.extends ?? []).map(({ expression }) => expression.name),
    members: membersOf(node)
      .filter(commentOf)
      .map((member) => ({
        name: member.key.name ?? member.key.property.name,
        isMethod: member.type.includes('Method'),
        text: textOf(member.start, member.end),
        comment: commentOf(member),
        uses: namesIn(member),
      })),
  };
}

/** Includes the members of nested object types. */
function membersOf(node) {
  if (typeof node !== 'object' || node === null) return [];
  return [...(node.key ? [node] : []), ...Object.values(node).flatMap(membersOf)];
}

/** Leaves out fenced blocks, as no test runs those of comments. */
const markdownOf = (comment: string): string =>
  prose(
    comment
      .replace(/^[ \t]*\* ?/gm, '')
      .replace(/\n*```.*?```/gs, '')
      .replace(/(?<=\n\n) {4}.*/g, code),
  )
    .replace(/\{@link (\S+)\}/g, '`$1`')
    .replace(/@param (\S+)/g, '- `$1`:')
    .replaceAll('@throws', '\nThrows')
    .replace('@returns', '\nReturns')
    .replace('@deprecated', '**Deprecated.**')
    .trim();

const advancedTypes = findAdvancedTypes();
