import { partitionName } from '../../../src/base/model/ids.ts';
import { groupMethods } from '../../../src/base/rpc/api/services.ts';
import type {
  Channel,
  MessageStream,
  StreamEvents,
  Transport,
} from '../../../src/base/rpc/transport.ts';
import type { Member } from './client-history.ts';
import type { ClientWorld } from './client-world.ts';

const { join } = groupMethods;

/** A transport that writes into the history which offsets a member sends and gets. */
export function tapped(transport: Transport, world: ClientWorld, member: Member): Transport {
  const { history } = world;
  const tappedStream = (channel: Channel, events: StreamEvents): MessageStream => {
    const onMessage = (bytes: Uint8Array): void => {
      for (const each of join.response.decode(bytes).assignment?.partitions ?? []) {
        const { committedOffset: offset, committedMetadata: metadata } = each;
        history.grants.push({
          member,
          name: partitionName(each),
          offset,
          metadata,
          at: history.tick(),
        });
        world.note(`${member.id} is given ${partitionName(each)} at ${offset} ${metadata}`);
      }
      events.onMessage(bytes);
    };
    const stream = channel.stream(join.path, { ...events, onMessage });
    const send = stream.send.bind(stream);
    stream.send = (bytes) => {
      for (const each of join.request.decode(bytes).commits) {
        const { offset, metadata } = each;
        history.commits.push({
          member,
          name: partitionName(each),
          offset,
          metadata,
          at: history.tick(),
        });
        if (metadata !== '') history.count('commits with gaps');
        world.note(`${member.id} commits ${partitionName(each)} at ${offset} ${metadata}`);
      }
      return send(bytes);
    };
    return stream;
  };
  return {
    listen: (...given) => transport.listen(...given),
    connect(address, options) {
      const channel = transport.connect(address, options);
      return {
        unary: (...given) => channel.unary(...given),
        stream: (path, events) =>
          path === join.path ? tappedStream(channel, events) : channel.stream(path, events),
        close: () => channel.close(),
      };
    },
  };
}
