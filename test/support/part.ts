/** The Kth of N parts of a long check. Together the parts run each item exactly once. */
export interface Part {
  /** Counted from 1. */
  readonly number: number;
  readonly count: number;
}

export const WHOLE: Part = { number: 1, count: 1 };

/** Reads the value of `--part K/N`. Without one, the part is the whole check. */
export function parsePart(text: string | undefined): Part {
  if (text === undefined) return WHOLE;
  const [number = 0, count = 0] = /^(\d{1,6})\/(\d{1,6})$/.exec(text)?.slice(1).map(Number) ?? [];
  if (number >= 1 && number <= count) return { number, count };
  throw new Error(`--part must be K/N with K from 1 to N, such as 2/8, not ${text}`);
}

/** Every Nth item, because neighbours tend to cost the same. */
export const partOf = <T>(items: readonly T[], { number, count }: Part): T[] =>
  items.filter((_, index) => index % count === number - 1);
