/** In an event store or a table, only brokers write this header. It names a record's writer. */
export const PRINCIPAL_HEADER = 'varve-principal';

/** The most bytes by which the header makes a record longer. */
export const principalBytes = (principal: string): number =>
  PRINCIPAL_HEADER.length + Buffer.byteLength(principal) + 6;

/**
 * The headers with which a record is stored: without a principal that its writer has given, as in a
 * record that was read, and with the true one.
 *
 * @param principal undefined if the topic records none
 */
export function withPrincipal<Header extends { readonly key: string }>(
  given: readonly Header[],
  principal: Uint8Array | undefined,
): (Header | { readonly key: string; readonly value: Uint8Array })[] {
  const headers = given.filter(({ key }) => key !== PRINCIPAL_HEADER);
  return principal ? [...headers, { key: PRINCIPAL_HEADER, value: principal }] : headers;
}
