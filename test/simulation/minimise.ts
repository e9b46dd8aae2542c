/**
 * What is needed of `all` for it to fail, as far as so many runs tell: leaves parts out that are
 * ever smaller (Zeller and Hildebrandt, "Simplifying and isolating", 2002).
 */
export async function withoutNeedless<T>(
  all: readonly T[],
  runs: number,
  fails: (left: readonly T[]) => Promise<boolean>,
): Promise<readonly T[]> {
  let left = all;
  let size = left.length;
  for (let run = 0; run < runs && size > 0;) {
    let isSmaller = false;
    for (let at = 0; at < left.length && run < runs; run++) {
      const without = left.toSpliced(at, size);
      if (await fails(without)) {
        left = without;
        isSmaller = true;
      } else {
        at += size;
      }
    }
    if (left.length === 0) break;
    if (!isSmaller || size > 1) size = size > 1 ? Math.ceil(size / 2) : 0;
  }
  return left;
}
