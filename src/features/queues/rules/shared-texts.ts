/** An entry of the map, and the head of its string. */
const ENTRY_BYTES = 110;

/** One character outside Latin-1 makes V8 take two bytes for each. */
const bytesOf = (text: string): number =>
  ENTRY_BYTES + text.length * (Buffer.byteLength(text) > text.length ? 2 : 1);

/** Keeps equal texts once. In an outage, most jobs have the same error and stack trace. */
export class SharedTexts {
  bytes = 0;
  readonly #entries = new Map<string, { readonly text: string; users: number }>();

  /** One user changes its text, and keeps the result. The empty text stands for none. */
  replace(before: string, text: string): string {
    if (before !== '' && --this.#entries.get(before)!.users === 0) {
      this.#entries.delete(before);
      this.bytes -= bytesOf(before);
    }
    if (text === '') return text;
    let entry = this.#entries.get(text);
    if (entry === undefined) {
      // A slice would keep the whole of a longer text alive.
      entry = { text: structuredClone(text), users: 0 };
      this.#entries.set(entry.text, entry);
      this.bytes += bytesOf(text);
    }
    entry.users++;
    return entry.text;
  }
}
