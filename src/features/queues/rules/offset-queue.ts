const NO_BYTES = new Uint8Array(0);
const MAX_GAP_BYTES = 8;

/** Rising offsets, oldest first. It keeps their gaps as varints, so most take one or two bytes. */
export class OffsetQueue {
  size = 0;
  /** The offset that was pushed last. */
  last = 0;
  #first = 0;
  #gaps = NO_BYTES;
  #start = 0;
  #end = 0;

  peek(): number | undefined {
    return this.size === 0 ? undefined : this.#first;
  }

  *[Symbol.iterator](): Generator<number, undefined> {
    if (this.size === 0) return;
    let offset = this.#first;
    yield offset;
    for (let at = this.#start, scale = 1; at < this.#end; at++) {
      const byte = this.#gaps[at]!;
      offset += (byte & 127) * scale;
      scale = byte < 128 ? 1 : scale * 128;
      if (byte < 128) yield offset;
    }
  }

  push(offset: number): void {
    let gap = offset - this.last;
    this.last = offset;
    if (this.size++ === 0) {
      this.#first = offset;
      return;
    }
    if (this.#end + MAX_GAP_BYTES > this.#gaps.length) this.#resize();
    for (; gap >= 128; gap = Math.floor(gap / 128)) this.#gaps[this.#end++] = 128 + (gap % 128);
    this.#gaps[this.#end++] = gap;
  }

  shift(): number | undefined {
    const offset = this.peek();
    if (offset === undefined || --this.size === 0) return offset;
    for (let byte = 128, scale = 1; byte >= 128; scale *= 128) {
      byte = this.#gaps[this.#start++]!;
      this.#first += (byte & 127) * scale;
    }
    if (2 * this.#start > this.#gaps.length) this.#resize();
    return offset;
  }

  #resize(): void {
    const length = this.#end - this.#start;
    const gaps = new Uint8Array(Math.ceil(1.5 * length) + 4 * MAX_GAP_BYTES);
    for (let at = 0; at < length; at++) gaps[at] = this.#gaps[this.#start + at]!;
    [this.#gaps, this.#start, this.#end] = [gaps, 0, length];
  }
}
