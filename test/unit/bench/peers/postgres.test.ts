import { mkdirSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { findPostgres } from '../../../../bench/peers/postgres.ts';
import { TemporaryFolder } from '../../../support/processes.ts';

test("the server on the PATH comes before Debian's newest, and a missing one is explained", () => {
  using folder = new TemporaryFolder();
  const [onPath, debian] = [`${folder.path}/bin`, `${folder.path}/debian`];
  const install = (bin: string, ...names: string[]): void => {
    mkdirSync(bin, { recursive: true });
    for (const name of names) writeFileSync(`${bin}/${name}`, '');
  };
  expect(() => findPostgres(onPath, debian)).toThrow('apt-get install postgresql');
  for (const version of [9, 15]) install(`${debian}/${version}/bin`, 'postgres', 'initdb');
  install(`${debian}/17/bin`, 'psql');
  expect(findPostgres(onPath, debian)).toBe(`${debian}/15/bin`);
  install(onPath, 'postgres', 'initdb');
  expect(findPostgres(onPath, debian)).toBe(onPath);
});
