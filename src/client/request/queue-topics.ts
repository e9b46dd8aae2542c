import { adminMethods } from '../../base/rpc/api/services.ts';
import type { ClientEnv } from '../client-env.ts';
import type { BrokerChannels } from '../cluster/broker-channels.ts';
import { argumentError, VarveError } from '../errors.ts';
import { topicName } from '../options.ts';
import { unknownQueue } from '../queue/queue-directory.ts';
import { Retry } from '../retry.ts';

interface Deps {
  readonly channels: BrokerChannels;
  readonly requestTimeoutMs: number;
}

/** The topics of a queue. A request to any other would only time out. */
export class QueueTopics {
  readonly #queue: string;
  readonly #env: ClientEnv;
  readonly #deps: Deps;
  /** The error if the caller may not describe the queue. Then any topic that it names will do. */
  #known: readonly string[] | VarveError = [];
  #asking: Promise<void> | undefined;

  constructor(queue: string, env: ClientEnv, deps: Deps) {
    this.#queue = queue;
    this.#env = env;
    this.#deps = deps;
  }

  /** The topic for a job that names this one, or none. */
  async choose(given: string | undefined): Promise<string> {
    if (given !== undefined) topicName(given);
    if (this.#find(given) === undefined) {
      this.#asking ??= this.#ask().finally(() => {
        this.#asking = undefined;
      });
      await this.#asking;
    }
    const topic = this.#find(given);
    if (topic !== undefined) return topic;
    if (VarveError.is(this.#known)) throw this.#known;
    const wrong = given === undefined ? '' : `, not ${given}`;
    throw argumentError(
      `queue ${this.#queue} reads ${this.#known.join(', ')}${wrong}; give one of them as the topic`,
    );
  }

  #find(given: string | undefined): string | undefined {
    const known = this.#known;
    if (VarveError.is(known)) return given;
    if (given === undefined) return known.length === 1 ? known[0] : undefined;
    return known.includes(given) ? given : undefined;
  }

  async #ask(): Promise<void> {
    const { channels, requestTimeoutMs: timeoutMs } = this.#deps;
    const asked = { names: [this.#queue], knownPosition: 0 };
    try {
      // A broker may hear of a new queue later than its creator does.
      for (const retry = new Retry(this.#env); ; await retry.pause()) {
        const [queue] = (await channels.callAny(adminMethods.listQueues, asked, { timeoutMs }))
          .queues;
        if (queue !== undefined) {
          this.#known = queue.topics;
          return;
        }
        if (retry.staysUnknown(true)) throw unknownQueue(this.#queue);
      }
    } catch (error) {
      if (!VarveError.is(error) || error.code !== 'GROUP_AUTHORIZATION_FAILED') throw error;
      this.#known = error;
    }
  }
}
