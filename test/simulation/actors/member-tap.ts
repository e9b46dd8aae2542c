import { groupMethods } from '../../../src/base/rpc/api/services.ts';
import type { JoinRequest, JoinResponse } from '../../../src/base/rpc/generated/varve/v1/group.ts';
import type { MessageStream, StreamEvents, Transport } from '../../../src/base/rpc/transport.ts';
import type { Ownership } from '../group-history.ts';
import type { Scene } from './scene.ts';

const { join } = groupMethods;

/**
 * A transport that writes into the history what members of the group and their coordinators tell
 * each other.
 */
export const tappedTransport = (scene: Scene): Transport => ({
  listen: (...given) => scene.transport.listen(...given),
  connect(address, options) {
    const channel = scene.transport.connect(address, options);
    return {
      unary: (...given) => channel.unary(...given),
      stream: (path, events, routing) =>
        path === join.path
          ? tappedStream(scene, (tapped) => channel.stream(path, tapped, routing), events)
          : channel.stream(path, events, routing),
      close: () => channel.close(),
    };
  },
});

function tappedStream(
  scene: Scene,
  open: (events: StreamEvents) => MessageStream,
  events: StreamEvents,
): MessageStream {
  const tap = new MemberTap(scene);
  const stream = open({
    ...events,
    onMessage(bytes) {
      tap.received(join.response.decode(bytes));
      events.onMessage(bytes);
    },
  });
  const send = stream.send.bind(stream);
  stream.send = (bytes) => {
    tap.sent(join.request.decode(bytes));
    return send(bytes);
  };
  return stream;
}

/** Follows one stream of a member. */
class MemberTap {
  readonly #scene: Scene;
  readonly #requests = new Map<number, JoinRequest & { readonly sentMs: number }>();
  #memberId = '';
  #instanceId = '';

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  sent(request: JoinRequest): void {
    const { correlationId, membership, owned, leave } = request;
    this.#requests.set(correlationId, { ...request, sentMs: this.#nowMs });
    this.#memberId ||= membership?.memberId ?? '';
    this.#instanceId ||= membership?.instanceId ?? '';
    for (const held of this.#held()) {
      const isKept = owned?.partitions.some(({ partition }) => partition === held.partition);
      if (leave || isKept === false) held.untilMs = this.#nowMs;
    }
  }

  received(response: JoinResponse): void {
    const { group } = this.#scene.history;
    this.#memberId ||= response.memberId;
    const memberId = this.#memberId;
    for (const [at, { partition, error }] of response.commits.entries()) {
      if (error !== undefined) continue;
      const { commits, sentMs } = this.#requests.get(response.correlationId)!;
      const { offset } = commits[at]!;
      group.commits.push({ memberId, partition, offset, sentMs, answeredMs: this.#nowMs });
    }
    for (const { partition, committedOffset } of response.assignment?.partitions ?? []) {
      const owner = this.#instanceId || memberId;
      group.grants.push({ owner, epoch: response.memberEpoch, partition });
      if (this.#held().some((held) => held.partition === partition)) continue;
      const time = { fromMs: this.#nowMs, untilMs: Infinity };
      group.ownerships.push({ memberId, partition, committedOffset, ...time });
    }
  }

  #held(): Ownership[] {
    return this.#scene.history.group.ownerships.filter(
      ({ memberId, untilMs }) => memberId === this.#memberId && untilMs === Infinity,
    );
  }

  get #nowMs(): number {
    return this.#scene.env.clock.monotonicMs();
  }
}
