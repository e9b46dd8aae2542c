import { codeOnly, placeOf, type SourceFile } from './source-files.ts';

const SENTENCE = String.raw`\b(?:message|detail|cause|nextStep)\b`;
const SEARCH =
  'includes|startsWith|endsWith|indexOf|lastIndexOf|search|match|matchAll|replace|replaceAll|split';

/** A search in such a text, also after `String(…)` or in a template, and a pattern that is run on it. */
const reading = new RegExp(
  String.raw`${SENTENCE}[)}\x60!?]*\s*\.(?:${SEARCH})\(|\.(?:test|exec)\((?:String\()?[\w.?!]*${SENTENCE}`,
  'g',
);

/** The files that may read a text, which is not one of today's Varve. */
export const foreignTexts: ReadonlyMap<string, string> = new Map([
  ['src/backup/prune.ts', 'the error codes of S3 servers'],
  ['src/client/keys/erase.ts', 'a refusal of 0.5.0, which has no reason'],
  ['src/client/replay/transient-errors.ts', 'database drivers'],
  ['src/codec/cron.ts', 'the library for cron expressions'],
  ['src/config/yaml-value.ts', 'the library for YAML'],
  ['src/env/node-stores.ts', 'Node.js'],
  ['src/login/sasl-messages.ts', 'the messages of SASL'],
  ['src/login/scram-exchange.ts', 'the messages of SASL'],
  ['src/object-store/age-key.ts', 'the library for age'],
  ['src/rpc/grpc/connection-guard.ts', 'Node.js'],
  ['src/rpc/grpc/grpc-listener.ts', 'grpc-js'],
  ['src/rpc/tls/tls-refusal.ts', 'OpenSSL'],
]);

/** Code that takes a message or advice apart, so that a new wording would change what it does. */
export const findReadSentences = (file: SourceFile): string[] =>
  Array.from(
    codeOnly(file.text).matchAll(reading),
    ({ index }) => `${placeOf(file, index)} reads a sentence; give the error or advice a field`,
  );
