// A program for each release imports all names of that release, and uses what was new in it. Add
// one with each release, and never change those that are there.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { bin, check, project, run, tarball, tools } from './workshop.mjs';

export default async function releases() {
  const folder = project('releases', [tarball(), ...tools('typescript', '@types/node')]);
  const programs = readdirSync(join(folder, 'releases')).map((name) => `releases/${name}`);
  const flags = '--strict --skipLibCheck --target es2022 --module nodenext --types node';
  await check('the programs of all releases compile with --strict', () =>
    run(folder, bin(folder, 'tsc'), [...flags.split(' '), ...programs]),
  );
  for (const program of programs)
    await check(`${program} runs`, () =>
      run(folder, process.execPath, [program.replace(/ts$/, 'js')]),
    );
}
