/**
 * By binary search, the first index below `length` that passes the test; `length` if none does. All
 * later indexes must pass, too.
 */
export function firstIndex(length: number, passes: (index: number) => boolean): number {
  let low = 0;
  for (let high = length; low < high;) {
    const middle = (low + high) >>> 1;
    if (passes(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
