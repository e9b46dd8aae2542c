export const COMPRESSION_TYPE = 'compression.type';

/**
 * Releases stored `compression.type` and promised to ignore it. This mark tells a value that was set
 * later. It is stored as a setting, so that snapshots, backups and standbys carry it.
 */
export const COMPRESSION_ACTIVE = 'compression.active';

/** The `compression.type` in force, from a topic's own settings. Undefined means `producer`. */
export const activeCompression = (configs: ReadonlyMap<string, string>): string | undefined =>
  configs.get(COMPRESSION_ACTIVE) === 'true' ? configs.get(COMPRESSION_TYPE) : undefined;

/** Whether the described settings of a topic say that its `compression.type` is in force. */
export const showsCompression = (
  entries: readonly { readonly name: string; readonly value: string }[],
): boolean => entries.some(({ name, value }) => name === COMPRESSION_ACTIVE && value === 'true');
