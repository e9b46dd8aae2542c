import protobuf from 'protobufjs';
import { protoText } from '../../src/base/rpc/protobuf/proto-text.ts';

/** Parses a whole `.proto` file with its imports. */
export function loadProto(file: string): protobuf.Root {
  const root = new protobuf.Root();
  const files = new Set([file]);
  for (const each of files) {
    for (const imported of protobuf.parse(protoText(each), root).imports ?? []) files.add(imported);
  }
  root.resolveAll();
  return root;
}
