// Generates the checked-in files that derive from proto/: the TypeScript types, the codecs of the hot
// messages, and the descriptors that gRPC reflection serves. `node .ci/generate.mjs FOLDER` writes
// them below that folder instead.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { codecFiles } from './codecs/codec-files.mjs';
import { files } from './codecs/rules.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));
const out = resolve(process.argv[2] ?? root);
const program = join(root, 'node_modules/@bufbuild/buf/bin/buf');
const buf = (...args) => execFileSync(process.execPath, [program, ...args], { cwd: root });

/** Without comments, which would multiply the size of each reflection response. */
const descriptorSet = (...input) =>
  buf('build', ...input, '--as-file-descriptor-set', '--exclude-source-info', '--output', '-');

buf('generate', '--template', '.ci/buf.gen.yaml', '--output', out);

const protoText = (file) => readFileSync(join(root, 'proto', file), 'utf8');
for (const [path, source] of codecFiles(files, protoText)) {
  mkdirSync(dirname(join(out, path)), { recursive: true });
  writeFileSync(join(out, path), source);
}

// Concatenating protobuf messages merges their lists.
const descriptors = Buffer.concat([
  descriptorSet('proto', '--exclude-path', 'proto/varve/internal'),
  descriptorSet('node_modules/grpc-health-check/proto'),
]);
mkdirSync(join(out, 'proto'), { recursive: true });
writeFileSync(join(out, 'proto/descriptors.binpb'), descriptors);
