import type { UnreadAnswer } from '../rpc/transport.ts';

interface Owner {
  bytes: number;
  /** The oldest first. */
  readonly answers: Set<UnreadAnswer>;
}

/**
 * Keeps the answers of unary calls that wait to be sent within a limit, at the cost of the caller
 * who has most of them. A stream stops when its client does not read, but calls can come without end.
 */
export class UnreadAnswers {
  readonly #limitBytes: number;
  readonly #owners = new Map<string, Owner>();
  #bytes = 0;

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  /** One answer may pass the limit, so that no answer is too large to be sent. */
  add(answer: UnreadAnswer): void {
    const owner = this.#owners.get(answer.owner) ?? { bytes: 0, answers: new Set() };
    this.#owners.set(answer.owner, owner);
    owner.answers.add(answer);
    owner.bytes += answer.bytes;
    this.#bytes += answer.bytes;
    while (this.#bytes > this.#limitBytes) {
      const oldest = this.#largest().answers.values().next().value!;
      if (this.#bytes - oldest.bytes <= this.#limitBytes) return;
      this.delete(oldest);
      oldest.cut();
    }
  }

  delete(answer: UnreadAnswer): void {
    const owner = this.#owners.get(answer.owner);
    if (!owner?.answers.delete(answer)) return;
    owner.bytes -= answer.bytes;
    this.#bytes -= answer.bytes;
    if (owner.answers.size === 0) this.#owners.delete(answer.owner);
  }

  #largest(): Owner {
    return [...this.#owners.values()].reduce((most, owner) =>
      owner.bytes > most.bytes ? owner : most,
    );
  }
}
