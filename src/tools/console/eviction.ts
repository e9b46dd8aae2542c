/**
 * The key to drop from a map that is full: the first one of the owner who has the most. So one user
 * who logs in again and again pushes out nobody else.
 */
export function toEvict<Key, Value>(
  entries: ReadonlyMap<Key, Value>,
  ownerOf: (value: Value) => string,
): Key {
  const owned = [...Map.groupBy(entries, ([, value]) => ownerOf(value)).values()];
  return owned.reduce((most, each) => (each.length > most.length ? each : most))[0]![0];
}
