import type { OrderEvent, ServiceClient } from '../../../../bench/load/service-events.ts';

/**
 * Hands events to the members over a channel. The job's `server` names the channel, and ends with
 * the fault.
 */
export const client: ServiceClient = {
  async openSender({ server }) {
    const channel = new BroadcastChannel(server);
    channel.unref();
    const copiesOf = (event: OrderEvent): OrderEvent[] => {
      if (event.id !== 7 || !/lost|doubled/.test(server)) return [event];
      return server.endsWith('lost') ? [] : [event, event];
    };
    return {
      async send(events) {
        if (server.endsWith('refused')) throw new Error('the disk is full');
        channel.postMessage(events.flatMap(copiesOf));
      },
      uncommitted: async () => (server.endsWith('uncommitted') ? 2 : 0),
    };
  },

  async join({ server }, _, handle) {
    new BroadcastChannel(server).onmessage = ({ data }) => (data as OrderEvent[]).forEach(handle);
    return () => 1;
  },
};
