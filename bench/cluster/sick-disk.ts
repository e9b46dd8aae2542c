import fs from 'node:fs';

// Loaded into a node with `--import`. After SIGUSR2 its disk is `?fault=slow` or `?fault=full`.
// LevelDB does not go through `node:fs`, so a slow disk delays one of the two syncs of the metadata.

const SYNC_DELAY_MS = 1_000;
const FREE_BYTES = 50_000_000;

let fault: string | null = null;
process.on('SIGUSR2', () => {
  fault = new URL(import.meta.url).searchParams.get('fault');
});

/** Lets `inspect` see each successful call, and delays its callback by the returned ms. */
function intercept(
  name: keyof typeof fs,
  inspect: (args: unknown[], result: never) => number,
): void {
  const original = fs[name] as (...args: unknown[]) => void;
  const replacement = (...args: unknown[]): void => {
    const callback = args.pop() as (...outcome: unknown[]) => void;
    original(...args, (...outcome: unknown[]) => {
      const delayMs = outcome[0] ? 0 : inspect(args, outcome[1] as never);
      if (delayMs > 0) setTimeout(callback, delayMs, ...outcome);
      else callback(...outcome);
    });
  };
  Object.assign(fs, { [name]: replacement });
}

const syncDelayMs = (): number => (fault === 'slow' ? SYNC_DELAY_MS : 0);
const flagsOf = new Map<unknown, number>();
const writeDelayMs = ([fd]: unknown[]): number =>
  (flagsOf.get(fd) ?? 0) & fs.constants.O_DSYNC ? syncDelayMs() : 0;

intercept('open', ([, flags], fd: number) => {
  flagsOf.set(fd, Number(flags));
  return 0;
});
intercept('fsync', syncDelayMs);
intercept('fdatasync', syncDelayMs);
intercept('write', writeDelayMs);
intercept('writev', writeDelayMs);
intercept('statfs', (_, space: fs.StatsFs) => {
  if (fault === 'full') space.bavail = Math.floor(FREE_BYTES / space.bsize);
  return 0;
});
