import { codeOnly, placeOf, type SourceFile } from './source-files.ts';

const FIELDS = 'message|detail|cause|nextStep';
const SEARCH =
  'includes|startsWith|endsWith|indexOf|lastIndexOf|search|match|matchAll|replace|replaceAll|split';

/** A field that is taken under another name, as in `const { message: text } = error`. */
const renamed = new RegExp(String.raw`\b(?:${FIELDS}): (\w+)(?=[^{}()]*\} =)`, 'g');

/** A search in such a text, also after `String(…)` or in a template, and a pattern that is run on it. */
function readingIn(code: string): RegExp {
  const names = [FIELDS, ...Array.from(code.matchAll(renamed), ([, name]) => name)];
  const sentence = String.raw`\b(?:${names.join('|')})\b`;
  return new RegExp(
    String.raw`${sentence}[)}\x60!?]*\s*\.(?:${SEARCH})\(|\.(?:test|exec)\((?:String\()?[\w.?!]*${sentence}`,
    'g',
  );
}

/** The files that may read a text, which another program has written. */
export const foreignTexts: ReadonlyMap<string, string> = new Map([
  ['src/features/backup/prune.ts', 'the error codes of S3 servers'],
  [
    'src/client/replay/transient-errors.ts',
    'errors of pg, Prisma and PgBouncer that have no code of their own',
  ],
  ['src/base/codec/cron.ts', 'the library for cron expressions'],
  ['src/base/config/yaml-value.ts', 'the library for YAML'],
  ['src/base/env/node-stores.ts', 'Node.js'],
  ['src/core/login/sasl-messages.ts', 'the messages of SASL'],
  ['src/core/login/scram-exchange.ts', 'the messages of SASL'],
  ['src/base/object-store/age-key.ts', 'the library for age'],
  ['src/base/rpc/grpc/connection-guard.ts', 'Node.js'],
  ['src/base/rpc/grpc/grpc-listener.ts', 'grpc-js'],
  ['src/base/rpc/tls/tls-refusal.ts', 'OpenSSL'],
]);

/** Code that takes a message or advice apart, so that a new wording would change what it does. */
export function findReadSentences(file: SourceFile): string[] {
  const code = codeOnly(file.text);
  return Array.from(
    code.matchAll(readingIn(code)),
    ({ index }) => `${placeOf(file, index)} reads a sentence; give the error or advice a field`,
  );
}
