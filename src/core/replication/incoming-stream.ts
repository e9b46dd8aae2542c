import { ApiError, Errors, type ProtocolError } from '../../base/model/errors.ts';
import { rpcStatusOfError } from '../../base/rpc/error-message.ts';
import type { TypedStream, TypedStreamEvents } from '../../base/rpc/method.ts';
import type { FollowerFeed } from './follower-feed.ts';
import type { Partition } from './partition.ts';
import type { ReplicateRequest, ReplicateResponse, Subscriber } from './replicate-messages.ts';
import { SharedRound } from './shared-round.ts';

/** The stream of one follower, which identifies itself in its first request. */
export class IncomingStream implements TypedStreamEvents<ReplicateRequest> {
  readonly #stream: TypedStream<ReplicateResponse>;
  readonly #admit: (subscriber: Subscriber, incoming: IncomingStream) => FollowerFeed;
  #feed: FollowerFeed | undefined;
  #subscriber: Subscriber | undefined;
  readonly #rounds = new SharedRound(() => this.#sendRound());
  #round = 0;
  /** Ends the round that is under way. */
  #echoed: (isEchoed: boolean) => void = () => {};
  #isClosed = false;
  /** Ticks since the follower's last message. */
  silentTicks = 0;

  constructor(
    stream: TypedStream<ReplicateResponse>,
    admit: (subscriber: Subscriber, incoming: IncomingStream) => FollowerFeed,
  ) {
    this.#stream = stream;
    this.#admit = admit;
  }

  get servesReaders(): boolean {
    return this.#subscriber?.servesReaders === true;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** True when the follower has said, after this call, that it still follows the partition. */
  async echo(partition: Partition): Promise<boolean> {
    return (await this.#rounds.join()) && this.#feed?.serves(partition) === true;
  }

  onMessage(request: ReplicateRequest): void {
    if (this.#isClosed) return;
    this.silentTicks = 0;
    const feed = this.#feed ?? this.#open(request);
    if (feed === undefined) return;
    const { creditBytes, positions, progress, round = 0 } = request;
    // Positions come first, as a request may begin a session and report its progress.
    for (const position of positions) feed.begin(position);
    for (const each of progress) feed.progressed(each);
    if (creditBytes > 0) feed.grant(creditBytes);
    if (round === this.#round) this.#echoed(true);
    // An empty request is a ping.
    const isEmpty = creditBytes + positions.length + progress.length + round === 0;
    if (isEmpty) this.#stream.send({ pushes: [] });
  }

  onDrain(): void {
    this.#feed?.drained();
  }

  onEnd(): void {
    this.#stream.end();
  }

  onClose(): void {
    this.#isClosed = true;
    this.#feed?.close();
    this.#echoed(false);
  }

  send(pushes: ReplicateResponse['pushes'], sent: () => void): boolean {
    return this.#stream.sendShared({ pushes }, sent);
  }

  fail(error: ProtocolError, detail: string = error.message): void {
    if (this.#isClosed) return;
    this.onClose();
    this.#stream.fail(rpcStatusOfError(error, detail));
  }

  #sendRound(): Promise<boolean> {
    return new Promise((resolve) => {
      this.#echoed = resolve;
      if (this.#isClosed) resolve(false);
      else this.#stream.send({ pushes: [], round: ++this.#round });
    });
  }

  #open({ subscriber }: ReplicateRequest): FollowerFeed | undefined {
    try {
      if (subscriber === undefined) {
        throw new ApiError(Errors.INVALID_REQUEST, 'the first request does not say who subscribes');
      }
      this.#subscriber = subscriber;
      this.#feed = this.#admit(subscriber, this);
      return this.#feed;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      this.fail(error.error, error.message);
      return undefined;
    }
  }
}
