import type { UnreadResponse } from '../../rpc/transport.ts';

interface Owner {
  bytes: number;
  /** The oldest first. */
  readonly responses: Set<UnreadResponse>;
}

/**
 * Keeps the responses of unary calls that wait to be sent within a limit, at the cost of the caller
 * who has most of them. A stream stops when its client does not read, but calls can come without
 * end.
 */
export class UnreadResponses {
  readonly #limitBytes: number;
  readonly #owners = new Map<string, Owner>();
  #bytes = 0;

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  /** One response may pass the limit, so that no response is too large to be sent. */
  add(response: UnreadResponse): void {
    const owner = this.#owners.get(response.owner) ?? { bytes: 0, responses: new Set() };
    this.#owners.set(response.owner, owner);
    owner.responses.add(response);
    owner.bytes += response.bytes;
    this.#bytes += response.bytes;
    while (this.#bytes > this.#limitBytes) {
      const oldest = this.#largest().responses.values().next().value!;
      if (this.#bytes - oldest.bytes <= this.#limitBytes) return;
      this.delete(oldest);
      oldest.destroy();
    }
  }

  delete(response: UnreadResponse): void {
    const owner = this.#owners.get(response.owner);
    if (!owner?.responses.delete(response)) return;
    owner.bytes -= response.bytes;
    this.#bytes -= response.bytes;
    if (owner.responses.size === 0) this.#owners.delete(response.owner);
  }

  #largest(): Owner {
    return [...this.#owners.values()].reduce((most, owner) =>
      owner.bytes > most.bytes ? owner : most,
    );
  }
}
