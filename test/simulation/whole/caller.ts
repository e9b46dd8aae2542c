import type { RecordMethods } from '../../../src/base/rpc/api/record-service.ts';
import { errorOfRpcStatus } from '../../../src/base/rpc/error-message.ts';
import { MAX_RESPONSE_BYTES, RpcCode, RpcError } from '../../../src/base/rpc/transport.ts';
import { callRecords } from '../../support/record-calls.ts';
import { type Company, passwordOf, type User, Violated } from './company.ts';

type CallName = keyof RecordMethods;

/** What a long run must reach. */
export const CALLER_COUNTS: readonly string[] = [
  ...['send', 'append', 'read', 'consume', 'take'].flatMap((name) =>
    ['answered', 'answer lost', 'hung up', 'unavailable'].map((fate) => `call ${name}: ${fate}`),
  ),
  ...['consume', 'take'].flatMap((name) => [`call ${name}: left`, `call ${name}: vanished`]),
  'call send: repeated with more partitions',
  'call send: repeated after its delay',
  'call read: INCONSISTENT_TOPIC_ID',
];

export const textOf = (bytes: Uint8Array | undefined): string =>
  Buffer.from(bytes ?? []).toString();

/** A program with a generated stub of `RecordService`. Each attempt goes to a random node. */
export class Caller {
  readonly #company: Company;
  readonly #user: User;
  #attempt: AbortController | undefined;
  isEnded = false;

  constructor(company: Company, user: User) {
    this.#company = company;
    this.#user = user;
  }

  /**
   * Repeats a request unchanged after UNAVAILABLE, or without an answer. Returns undefined after
   * `end`, or for an error in `refusals`. Any other status is a violation.
   */
  async ask(name: CallName, fields: object, ...refusals: string[]) {
    const company = this.#company;
    let response: Awaited<ReturnType<typeof callRecords>>;
    const again = (fate: string, detail = '') => {
      company.count(`call ${name}: ${fate}`);
      company.note(`call ${name}: ${fate} ${detail}`);
      return [{ checker: 'calls are answered', problem: `${name}: ${fate} ${detail}` }];
    };
    await company.eventually(async () => {
      if (this.isEnded) return [];
      try {
        const got = await this.#call(name, fields);
        if (company.callers.chance(0.1)) return again('answer lost');
        company.count(`call ${name}: answered`);
        response = got;
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        if (this.isEnded) return [];
        if (this.#attempt!.signal.aborted) return again('hung up');
        if (error.status.code === RpcCode.UNAVAILABLE) return again('unavailable', error.message);
        const code = errorOfRpcStatus(error.status).name;
        const problem = `call ${name}: ${code}: ${error.message}`;
        company.note(problem);
        company.count(`call ${name}: ${code}`);
        if (refusals.includes(code) && error.status.code !== RpcCode.INTERNAL) return [];
        company.report([{ checker: 'a fault gives only UNAVAILABLE', problem }]);
        throw new Violated();
      }
      return [];
    });
    return response;
  }

  /** Hangs up, and calls no more. */
  end(): void {
    this.isEnded = true;
    this.#attempt?.abort();
  }

  async #call(name: CallName, fields: object) {
    const { world, callers } = this.#company;
    const { transport, brokers, env } = world.scene;
    const address = callers.pick(brokers);
    this.#company.note(`call ${name} at ${address}`);
    const channel = transport.connect(address, {
      maxMessageBytes: MAX_RESPONSE_BYTES,
      headers: () => ({
        authorization: `Basic ${btoa(`${this.#user}:${passwordOf(this.#user)}`)}`,
      }),
    });
    const attempt = new AbortController();
    this.#attempt = attempt;
    // The shortest ends while the node works. The longest outlasts the node's own time-outs.
    const patienceMs = callers.chance(0.08)
      ? callers.between(1, 8)
      : callers.pick([2_000, 2_000, 12_000]);
    const timer = env.timers.after(patienceMs, () => attempt.abort());
    try {
      return await callRecords(channel, name, fields, attempt.signal);
    } finally {
      timer.cancel();
      void channel.close();
    }
  }
}
