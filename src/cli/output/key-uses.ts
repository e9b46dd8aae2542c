/**
 * Says which encryption keys are still needed. Empty if only one is involved.
 *
 * @param keyIds in the order of the key file
 * @param users what needs each key
 */
export function formatKeyUses(
  keyIds: readonly string[],
  users: ReadonlyMap<string, string>,
): string {
  const lines = Array.from(new Set([...keyIds, ...users.keys()]), (id, at) => {
    const place = at < keyIds.length ? `number ${at + 1} in the key file` : 'NOT in the key file';
    const use = at === 0 ? 'encrypts new data' : `is needed by ${users.get(id) ?? 'none of these'}`;
    return `key ${id} (${place}) ${use}\n`;
  });
  return lines.length > 1 ? lines.join('') : '';
}
