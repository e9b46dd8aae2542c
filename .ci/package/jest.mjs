// Jest with ts-jest, in a CommonJS project and without flags. The tests are in fixtures/jest/.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { bin, check, project, run, tarball, tools } from './workshop.mjs';

export default async function jest() {
  const folder = project('jest', [
    tarball(),
    ...tools('jest', 'ts-jest', 'typescript', '@types/jest', '@types/node'),
  ]);
  const tests = join(folder, 'jest');
  for (const file of readdirSync(tests).filter((name) => name.endsWith('.test.ts'))) {
    await check(`Jest passes ${file}, and ends`, () => run(tests, bin(folder, 'jest'), [file]));
  }
}
