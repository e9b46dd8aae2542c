import { readdirSync } from 'node:fs';
import protobuf from 'protobufjs';
import { expect, test } from 'vitest';
import { protoDirectory } from '../../../../../src/base/rpc/proto-directory.ts';
import { protoText } from '../../../../../src/base/rpc/protobuf/proto-text.ts';
import { packageOf, protoTypes } from '../../../../../src/base/rpc/protobuf/proto-types.ts';
import { loadProto } from '../../../../support/load-proto.ts';

const files = readdirSync(protoDirectory(), { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.proto'))
  .map((file) => file.replaceAll('\\', '/'));

const shapeOf = (type: protobuf.Type) => ({
  json: type.toJSON(),
  refersTo: type.fieldsArray.map(({ resolvedType }) => resolvedType?.fullName),
});

test.each(files)('each message of %s is the same as when the whole file is parsed', (file) => {
  const packageName = packageOf(protoText(file));
  const whole = loadProto(file).lookup(packageName).nestedArray;
  const messages = whole.filter((each) => each instanceof protobuf.Type);
  expect(messages.length).toBeGreaterThan(0);
  const find = protoTypes(file, packageName);
  for (const type of messages) expect(shapeOf(find(type.name))).toEqual(shapeOf(type));
});
