// The program of the last release imports all names of that release, and uses its API broadly. A
// change of it is a break for users, and needs an upgrade note.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { bin, check, project, run, tarball, tools } from './workshop.mjs';

export default async function releases() {
  const folder = project('releases', [tarball(), ...tools('typescript', '@types/node')]);
  const flags = '--strict --skipLibCheck --target es2022 --module nodenext --types node';
  for (const name of readdirSync(join(folder, 'releases'))) {
    const program = `releases/${name}`;
    await check(`${program} compiles with --strict`, () =>
      run(folder, bin(folder, 'tsc'), [...flags.split(' '), program]),
    );
    await check(`${program} runs`, () =>
      run(folder, process.execPath, [program.replace(/ts$/, 'js')]),
    );
  }
}
