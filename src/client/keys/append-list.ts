import { nextTurn } from '../../base/env/abortable.ts';
import type { KeyAppend, KeyAppended } from '../../base/rpc/generated/varve/v1/key.ts';
import { Chain, type Link } from '../chain.ts';
import type { ClientEnv } from '../client-env.ts';
import type { ClusterMetadata } from '../cluster/cluster-metadata.ts';
import type { Deadline } from '../deadline.ts';
import { VarveError } from '../errors.ts';
import { Retry } from '../retry.ts';
import { isFinal, type KeyRouter, resultOf } from './key-router.ts';
import { APPENDS, type Attempt, KeyStream } from './key-stream.ts';

/** The most appends that one attempt looks at. */
const MAX_WINDOW = 4_096;
/** After a failure an attempt has as many appends as got through. Each success multiplies that number. */
const WINDOW_GROWTH = 8;

/** An append without conditions, to one key. */
export interface Appendable {
  /** Tells its key from the others of the list. */
  readonly keyName: string;
  readonly bytes: number;
  /** Called for each attempt, so that it can follow the metadata. */
  item(): KeyAppend;
}

export interface AppendListDeps {
  readonly env: ClientEnv;
  readonly metadata: ClusterMetadata;
  readonly router: KeyRouter;
}

type Outcome = KeyAppended | VarveError;

/** An append in its list. */
export class ListedAppend {
  readonly append: Appendable;
  readonly settle: (outcome: Outcome) => void;
  /** Undefined once it has left the list. */
  link: Link<ListedAppend> | undefined;
  /** The attempt that has no outcome yet. */
  attempt: Attempt | undefined;
  /** Set once a broker may have stored an attempt that has failed. */
  isInDoubt = false;
  /** Set if it was withdrawn while a broker had it. */
  onLeft: (() => void) | undefined;

  constructor(append: Appendable, settle: (outcome: Outcome) => void) {
    this.append = append;
    this.settle = settle;
  }

  get mayBeStored(): boolean {
    return this.isInDoubt || this.attempt?.isSent === true;
  }
}

/** The appends of one key, in their order. */
class KeyAppends extends Chain<ListedAppend> {
  inLine: Link<KeyAppends> | undefined;
}

/**
 * Stores appends in the order of each key, many with one round trip. The keys take turns. One attempt
 * is in flight at a time, and the list retries as a whole. So an outage costs the same however many
 * appends wait.
 */
export class AppendList {
  /** Why the last attempt has failed. */
  lastError: VarveError | undefined;
  readonly #deps: AppendListDeps;
  readonly #onEmpty: (() => void) | undefined;
  readonly #keys = new Map<string, KeyAppends>();
  /** The key that has waited longest for an outcome comes first. */
  readonly #line = new Chain<KeyAppends>();
  #stream: KeyStream | undefined;
  #window = MAX_WINDOW;
  #retry: Retry;
  #isRunning = false;
  #emptied: PromiseWithResolvers<void> | undefined;

  constructor(deps: AppendListDeps, onEmpty?: () => void) {
    this.#onEmpty = onEmpty;
    this.#deps = deps;
    this.#retry = new Retry(deps.env);
  }

  get isEmpty(): boolean {
    return this.#keys.size === 0;
  }

  /** Resolves when the list next becomes empty. */
  emptied(): Promise<void> {
    this.#emptied ??= Promise.withResolvers();
    return this.#emptied.promise;
  }

  /** @param settle gets the response or a final error, unless the append is withdrawn before */
  add(append: Appendable, settle: (outcome: Outcome) => void): ListedAppend {
    const listed = new ListedAppend(append, settle);
    const key = this.#keys.get(append.keyName) ?? new KeyAppends();
    this.#keys.set(append.keyName, key);
    key.inLine ??= this.#line.push(key);
    listed.link = key.push(listed);
    if (!this.#isRunning) void this.#run();
    return listed;
  }

  /** Like `KeyRouter.call`. */
  send(append: Appendable, call: { isInDoubt: boolean }, deadline: Deadline): Promise<KeyAppended> {
    return new Promise((resolve, reject) => {
      const listed = this.add(append, (outcome) => {
        deadline.unwatch(watch);
        call.isInDoubt = listed.mayBeStored;
        if (outcome instanceof VarveError) reject(outcome);
        else resolve(outcome);
      });
      deadline.waitsFor = this;
      const watch = deadline.watch((reason) => {
        call.isInDoubt = listed.mayBeStored;
        this.withdraw(listed);
        reject(reason);
      });
    });
  }

  /**
   * An append that a broker has stays until that attempt ends, as later writes of its key could
   * otherwise be stored before it. It is not repeated.
   */
  withdraw(listed: ListedAppend, onLeft: () => void = () => {}): void {
    if (listed.attempt?.isSent) {
      listed.onLeft = onLeft;
      this.#stream!.noteAbandoned(listed.attempt);
      return;
    }
    this.#remove(listed);
    onLeft();
  }

  #remove(listed: ListedAppend): void {
    if (listed.link === undefined) return;
    const { keyName } = listed.append;
    const key = this.#keys.get(keyName)!;
    const wasFirst = key.first === listed;
    key.remove(listed.link);
    listed.link = undefined;
    if (wasFirst) {
      this.#line.remove(key.inLine!);
      if (key.size > 0) key.inLine = this.#line.push(key);
      else this.#keys.delete(keyName);
    }
    if (listed.attempt !== undefined) this.#stream!.withdraw(listed.attempt);
    if (!this.isEmpty) return;
    this.#onEmpty?.();
    this.#emptied?.resolve();
    this.#emptied = undefined;
  }

  async #run(): Promise<void> {
    const { env, router } = this.#deps;
    this.#isRunning = true;
    this.#retry = new Retry(env);
    // The appends of one turn share an attempt.
    await nextTurn(env.timers);
    while (!this.isEmpty) {
      const first = this.#line.first!.first!;
      const item = first.append.item();
      const stream = router.streamFor(APPENDS, item);
      this.lastError =
        stream instanceof KeyStream
          ? await this.#attempt(stream, item)
          : this.#failed(first, stream);
      if (this.lastError === undefined || this.isEmpty) continue;
      const { over, timer } = router.backOff(this.#retry.next(), item, stream);
      // The deadlines of the callers keep the process alive, as long as there are any.
      timer.unref();
      await over;
    }
    this.lastError = undefined;
    this.#isRunning = false;
  }

  /** Returns the error, if there is one, that calls for a pause. */
  async #attempt(stream: KeyStream, first: KeyAppend): Promise<VarveError | undefined> {
    const sent = this.#send(stream, first);
    const errors = await Promise.all(sent.map((listed) => this.#conclude(listed)));
    const settled = sent.filter(({ link }, at) => link === undefined && !errors[at]).length;
    this.#window =
      settled < sent.length
        ? Math.max(1, settled)
        : Math.min(MAX_WINDOW, this.#window * WINDOW_GROWTH);
    return errors.find((error) => error !== undefined);
  }

  /** Sends an append of each key in turn, as many as fit one message to the place of the first. */
  #send(stream: KeyStream, first: KeyAppend): ListedAppend[] {
    this.#stream = stream;
    const sent: ListedAppend[] = [];
    const list = { bytes: 0 };
    const next = Array.from(this.#line[Symbol.iterator]().take(this.#window), (key) => key.first!);
    for (const listed of next.values().take(this.#window)) {
      const { keyName, bytes } = listed.append;
      if (list.bytes > 0 && list.bytes + bytes > stream.messageBytes) break;
      const item = listed.append.item();
      if (item.partition !== first.partition || item.topicId !== first.topicId) continue;
      list.bytes += bytes;
      listed.attempt = stream.send({ item, bytes, isInDoubt: false, order: { list, keyName } });
      sent.push(listed);
      if (listed.link!.next) next.push(listed.link!.next.item);
    }
    return sent;
  }

  async #conclude(listed: ListedAppend): Promise<VarveError | undefined> {
    const attempt = listed.attempt!;
    const outcome = await attempt.outcome;
    if (outcome === undefined) return undefined;
    const result = resultOf(attempt, outcome);
    listed.attempt = undefined;
    listed.isInDoubt ||= attempt.call.isInDoubt;
    if (listed.onLeft !== undefined) this.withdraw(listed, listed.onLeft);
    if (!(result instanceof VarveError)) {
      if (this.#retry.attempt > 0) this.#retry = new Retry(this.#deps.env);
      return void this.#settle(listed, result as KeyAppended);
    }
    if (result.code === 'OPERATION_NOT_ATTEMPTED') return undefined;
    if (result.code === 'INVALID_RECORD') {
      // The key belongs to another partition if the topic has got more of them.
      const { topic, partition } = attempt.call.item;
      await this.#deps.metadata.refresh(topic);
      if (listed.append.item().partition !== partition) return undefined;
    }
    return this.#failed(listed, result);
  }

  /** Returns the error if the append stays for another attempt. */
  #failed(listed: ListedAppend, error: VarveError): VarveError | undefined {
    return isFinal(error, this.#retry) ? void this.#settle(listed, error) : error;
  }

  #settle(listed: ListedAppend, outcome: Outcome): void {
    if (listed.link === undefined) return;
    this.#remove(listed);
    listed.settle(outcome);
  }
}
