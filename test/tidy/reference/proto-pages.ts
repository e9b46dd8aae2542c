import { posix } from 'node:path';
// biome-ignore lint/correctness/noUnresolvedImports: a CommonJS module has a default export
import protobuf from 'protobufjs';
import { filesUnder } from '../source-files.ts';
import { code, link, type Pages, page, prose, table } from './markdown.ts';

const files = ['proto/varve/records', 'proto/varve/v1']
  .flatMap((folder) => filesUnder(folder, ['.proto']))
  .map(({ path, text }) => {
    const { root, package: packageName } = protobuf.parse(text, {
      keepCase: true,
      alternateCommentMode: true,
    });
    return { path, name: posix.basename(path, '.proto'), items: itemsOf(root.lookup(packageName)) };
  });

function itemsOf({ nestedArray = [] }): protobuf.ReflectionObject[] {
  return nestedArray.flatMap((item) => [item, ...itemsOf(item)]);
}

/** Only the five calls for any language have a page. The other files are read as they are. */
const [records, ...others] = files;

const fileLink = ({ path, name }): string => `[${name}.proto](../../../../${path})`;

export function protoPages(): Pages {
  const rows = others.map((file) => {
    const service = file.items.find((item) => item instanceof protobuf.Service);
    const firstSentence = /^.*?\.(?=\s|$)/s.exec(service?.comment ?? '')?.[0];
    return [fileLink(file), prose(firstSentence ?? 'Messages for the other files.')];
  });
  const index = [
    'Most programs need only [the five calls of `records.proto`](records.md), which [the guide](../../guides/grpc.md) shows.',
    'The other files are the package `varve.v1`, for authors of client libraries and tools. Their comments describe each call and field. See also [streams and limits](../grpc.md).',
    table(['file', 'content'], rows),
  ];
  return [
    ['proto/README.md', page('gRPC API', index)],
    [
      'proto/records.md',
      page('records.proto', [
        `Generate your code from ${fileLink(records)}.`,
        ...records.items.flatMap((item) => [`## ${item.name}`, commentOf(item), tableOf(item)]),
      ]),
    ],
  ];
}

const commentOf = ({ comment }: protobuf.ReflectionObject): string => prose(comment ?? '');

function typeLink(type: string): string {
  return records.items.some(({ name }) => name === type) ? link(type, 'records.md') : code(type);
}

function labelOf(field: protobuf.Field): string {
  if (field instanceof protobuf.MapField) return `map from ${code(field.keyType)} to`;
  if (field.repeated) return 'repeated';
  if (field.options?.['proto3_optional']) return 'optional';
  return field.partOf ? `one of ${code(field.partOf.name)}:` : '';
}

function tableOf(item: protobuf.ReflectionObject): string {
  if (item instanceof protobuf.Service) {
    const rows = item.methodsArray.map((call) => [
      code(call.name),
      `${typeLink(call.requestType)} → ${typeLink(call.responseType)}`,
      commentOf(call),
    ]);
    return table(['call', 'request and response', 'meaning'], rows);
  }
  if (item instanceof protobuf.Enum) {
    const rows = Object.keys(item.values).map((name) => [
      code(name),
      prose(item.comments[name] ?? ''),
    ]);
    return table(['value', 'meaning'], rows);
  }
  const rows = (item as protobuf.Type).fieldsArray.map((field) => [
    code(field.name),
    `${labelOf(field)} ${typeLink(field.type)}`,
    commentOf(field),
  ]);
  return table(['field', 'type', 'meaning'], rows);
}
