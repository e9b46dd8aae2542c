// Writes the TypeScript types and the method tables of the .proto files: `npm run generate`.
// It reads them with protobufjs, as the codecs do at run time, so both agree on every name.
import { writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import protobuf from 'protobufjs';
import { loadProto } from '../src/rpc/protobuf/proto-codec.ts';

export const FOLDER = new URL('../src/rpc/generated/', import.meta.url);

/** Produce, fetch, replication and Raft are missing: they have hand-written codecs, for speed. */
const PROTOS = [
  'varve/v1/error.proto',
  'varve/v1/admin.proto',
  'varve/v1/group.proto',
  'varve/internal/v1/controller.proto',
];

/** The types that `toPlain` in proto-codec.ts makes of scalars. */
const SCALARS = { string: 'string', bool: 'boolean', int32: 'number', int64: 'number' };

/** The text of each generated file, by its name. */
export function generatedFiles() {
  const files = new Map();
  for (const proto of PROTOS) {
    const name = basename(proto, '.proto');
    const header = `// Generated from proto/${proto}, which documents it.\n// Do not edit: run \`npm run generate\`.\n`;
    const own = ownDefinitions(proto);
    const types = own.filter((each) => !(each instanceof protobuf.Service));
    const service = own.find((each) => each instanceof protobuf.Service);
    files.set(
      `${name}-messages.ts`,
      [header, ...imports(types), ...types.map(declaration)].join('\n'),
    );
    if (service) files.set(`${name}-service.ts`, `${header}\n${methods(proto, name, service)}`);
  }
  return files;
}

const definitions = (namespace) =>
  (namespace.nestedArray ?? []).flatMap((each) => [
    ...(each.constructor === protobuf.Namespace ? [] : [each]),
    ...definitions(each),
  ]);

/** The messages, enums and services of a file, without those of error.proto, which all import. */
const ownDefinitions = (proto) =>
  definitions(loadProto(proto)).filter((each) => isError(each) === (proto === PROTOS[0]));

const isError = (type) => type?.fullName === '.varve.v1.Error';

/** `Error` would hide JavaScript's own. A nested type begins with the name of its parent. */
const nameOf = (type) =>
  isError(type)
    ? 'ErrorMessage'
    : `${type.parent instanceof protobuf.Type ? nameOf(type.parent) : ''}${type.name}`;

const imports = (types) =>
  types.some((type) => type.fieldsArray?.some((field) => isError(field.resolvedType)))
    ? ["import type { ErrorMessage } from './error-messages.ts';\n"]
    : [];

function declaration(type) {
  if (type instanceof protobuf.Enum) {
    const values = Object.keys(type.values).map((value) => `\n  | '${value}'`);
    return `export type ${nameOf(type)} =${values.join('')};\n`;
  }
  const fields = type.fieldsArray.map((field) => `  readonly ${property(field)};\n`);
  if (fields.length === 0) return `export type ${nameOf(type)} = Record<string, never>;\n`;
  return `export interface ${nameOf(type)} {\n${fields.join('')}}\n`;
}

function property(field) {
  const { name, resolvedType } = field;
  const type = resolvedType ? nameOf(resolvedType) : SCALARS[field.type];
  if (type === undefined || (field.map && (field.keyType !== 'string' || type !== 'string'))) {
    const known = `${Object.keys(SCALARS).join(', ')}, enums, messages and map<string, string>`;
    throw new Error(`${field.fullName} has a type that the codecs do not know; they know ${known}`);
  }
  if (field.map) return `${name}: { readonly [name: string]: string }`;
  if (field.repeated) return `${name}: readonly ${type}[]`;
  const mayBeAbsent = resolvedType instanceof protobuf.Type || field.partOf !== null;
  return mayBeAbsent ? `${name}?: ${type} | undefined` : `${name}: ${type}`;
}

/** buf's lint makes sure that the messages of a call are named after it. */
function methods(proto, name, service) {
  const calls = service.methodsArray.map((each) => each.name[0].toLowerCase() + each.name.slice(1));
  const table = service.name.replace(/Service$/, 'Methods');
  const signatures = service.methodsArray.map(
    ({ requestType, responseType }, at) =>
      `  readonly ${calls[at]}: Method<messages.${requestType}, messages.${responseType}>;\n`,
  );
  // The controller builds the methods of its internal service itself, with other limits.
  const isPublic = service.fullName.startsWith('.varve.v1.');
  return `import type { Method } from '../method.ts';
import ${isPublic ? '{ reflectedMethods, type ServiceDefinition }' : 'type { ServiceDefinition }'} from '../protobuf/proto-codec.ts';
import type * as messages from './${name}-messages.ts';

export interface ${table} {
${signatures.join('')}}

export const ${name}Service: ServiceDefinition<${table}> = {
  file: '${proto}',
  name: '${service.fullName.slice(1)}',
  calls: [
${calls.map((call) => `    '${call}',\n`).join('')}  ],
};
${isPublic ? `\nexport const ${name}Methods: ${table} = reflectedMethods(${name}Service);\n` : ''}`;
}

if (import.meta.main) {
  for (const [name, text] of generatedFiles()) writeFileSync(new URL(name, FOLDER), text);
}
