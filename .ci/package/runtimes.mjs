// The package under Bun and Deno.
import { bin, check, project, run, tarball, tools } from './workshop.mjs';

const RUNTIMES = { bun: ['--no-install'], deno: ['run', '--allow-all'] };

// Neither may call its maker.
Object.assign(process.env, { DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' });

export default async function runtimes() {
  const folder = project('runtimes', [tarball(), ...tools(...Object.keys(RUNTIMES))]);
  for (const [name, options] of Object.entries(RUNTIMES)) {
    const start = (...args) => run(folder, bin(folder, name), [...options, ...args]);
    await check(`${name}: a service works with a broker in memory`, () => start('service.mjs'));
    await check(`${name}: a service works with a broker on disk`, () =>
      start('service.mjs', `${name}-data`),
    );
    await check(`${name}: a server and a client work without the test kit`, () =>
      start('without-testing.mjs', `${name}-alone`),
    );
    await check(`${name}: import and require give the same classes`, () => start('one-copy.cjs'));
  }
}
