/** The first record of an append has its id in this header. */
export const ID_HEADER = 'varve-id';
export const MAX_ID_BYTES = 256;

export const beginsAppend = (record: { readonly headers: readonly { key: string }[] }): boolean =>
  record.headers.some(({ key }) => key === ID_HEADER);

/**
 * The headers with which a record of an append is stored. A record that was read may be appended
 * again, and the id of its first append must not count for this one.
 *
 * @param id undefined for all records but the first
 */
export function withAppendId<Header extends { readonly key: string }>(
  given: readonly Header[],
  id: Uint8Array | undefined,
): (Header | IdHeader)[] {
  const headers: (Header | IdHeader)[] = given.filter(({ key }) => key !== ID_HEADER);
  if (id !== undefined) headers.push({ key: ID_HEADER, value: id });
  return headers;
}

interface IdHeader {
  readonly key: string;
  readonly value: Uint8Array;
}
