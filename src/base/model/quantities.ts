const SIZES = ['KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
const SPANS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
  ['second', 1000],
  ['millisecond', 1],
] as const;

/** `1 copy`, `1,200 records` */
export const counted = (count: number, noun: string, plural = `${noun}s`): string =>
  `${count.toLocaleString('en', { maximumFractionDigits: 1 })} ${count === 1 ? noun : plural}`;

/** `7 bytes`, `1.5 MiB` */
export function sizeText(bytes: number): string {
  const power = Math.floor(Math.log2(Math.max(1, bytes)) / 10);
  if (power === 0) return counted(Math.round(bytes), 'byte');
  return `${Number((bytes / 1024 ** power).toFixed(1))} ${SIZES[power - 1]}`;
}

/** `7 milliseconds`, `1.5 days` */
export function spanText(ms: number): string {
  const [unit, factor] = SPANS.find(([, each]) => ms >= each) ?? SPANS[4];
  return counted(Number((ms / factor).toFixed(1)), unit);
}

/** A time to the second, with its zone. */
export const utcText = (ms: number): string => new Date(ms).toISOString().replace(/\.\d+Z$/, 'Z');
