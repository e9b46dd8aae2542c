const NAMED_MAX = 10;

/** Names for a message: the first few, and how many more there are. */
export function nameList(names: readonly string[]): string {
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : '';
  return names.slice(0, NAMED_MAX).join(', ') + more;
}
