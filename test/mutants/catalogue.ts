import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Mutant, parseMutant } from './mutant.ts';

const FOLDER = import.meta.dirname;
const ENDING = '.txt';
const SEEDS = join(FOLDER, 'seeds.json');

/** All mutants, by name. @throws MutantError if a file is none */
export function allMutants(): Mutant[] {
  const seeds = JSON.parse(readFileSync(SEEDS, 'utf8'));
  return readdirSync(FOLDER, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith(ENDING))
    .map((path) => path.replaceAll('\\', '/').slice(0, -ENDING.length))
    .sort()
    .map((name) => parseMutant(name, readFileSync(pathOf(name), 'utf8'), seeds[name]));
}

/** Keeps the seed under which a mutant was caught. */
export function keepSeed({ name }: Mutant, seed: number): void {
  const seeds = Object.fromEntries(allMutants().map((each) => [each.name, each.seed ?? undefined]));
  writeFileSync(SEEDS, `${JSON.stringify({ ...seeds, [name]: seed }, null, 2)}\n`);
}

const pathOf = (name: string): string => join(FOLDER, `${name}${ENDING}`);
