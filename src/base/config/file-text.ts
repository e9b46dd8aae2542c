import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';

/**
 * The text of a user's file: UTF-8, or what its byte order mark says. Windows PowerShell writes
 * UTF-16. Bytes that make no character become U+FFFD.
 *
 * @param unmarked the encoding without a mark, for a format that prescribes another
 */
export const fileText = (bytes: Uint8Array, unmarked = 'utf-8'): string =>
  legacyHookDecode(bytes, unmarked);

export const SAVE_AS_UTF8 = 'save the file as UTF-8';

/** The first line that shows that the file has another encoding, as `FILE:LINE`. */
export function garbledLine(path: string, text: string): string | undefined {
  const at = text.search(/[\0\ufffd]/);
  return at < 0 ? undefined : `${path}:${text.slice(0, at).split(/\r\n?|\n/).length}`;
}
