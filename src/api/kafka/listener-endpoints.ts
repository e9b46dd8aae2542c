import type { BrokerView } from '../../core/broker/use-cases/cluster.ts';
import type { KafkaEndpoint } from './request-context.ts';

/**
 * The brokers that clients of one listener can reach, sorted by node id. Each is reached at its
 * listener of the same name (KIP-103). A broker without such a listener is left out, as in Kafka.
 *
 * @param departed brokers that are listed even if they are out of service
 */
export const endpointsOf = (
  brokers: readonly BrokerView[],
  listenerName: string,
  departed: readonly number[] = [],
): KafkaEndpoint[] =>
  brokers.flatMap(({ nodeId, rack, listeners, state }) => {
    if (state === 'fenced' && !departed.includes(nodeId)) return [];
    const listener = listeners.find(({ name }) => name === listenerName);
    return listener === undefined
      ? []
      : [{ nodeId, host: listener.host, port: listener.port, rack }];
  });
