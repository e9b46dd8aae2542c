import { expect, test } from 'vitest';
import { kafkaSettings } from '../../../../src/api/kafka/kafka-config.ts';
import { KafkaConnections } from '../../../../src/api/kafka/kafka-connections.ts';
import { parseSettings } from '../../../../src/base/config/parse-settings.ts';
import { BrokerWorld } from '../../core/broker/broker-world.ts';
import { TwinWire } from './twin-wire.ts';

async function open() {
  const world = await BrokerWorld.open();
  const refused: string[] = [];
  const connections = new KafkaConnections({
    ...world.machine.env,
    onRefused: (reason, peer, detail) => refused.push(`${reason} of ${peer}: ${detail}`),
  });
  const config = parseSettings(kafkaSettings, world.settings);
  const connect = (peer: string) => {
    const wire = new TwinWire();
    const facts = { broker: world.broker.api, config, endpoints: () => [] };
    return { wire, connection: connections.connected(wire, peer, facts) };
  };
  return { connections, refused, connect };
}

test('it knows its connections, and who was refused', async () => {
  const { connections, refused, connect } = await open();
  const [one] = [connect('10.0.0.1'), connect('10.0.0.2')];
  expect(connections.size).toBe(2);
  one.connection.data(new Uint8Array(4).fill(0xff));
  expect(connections.size).toBe(1);
  expect(refused).toEqual([
    expect.stringMatching(/^malformed request of 10\.0\.0\.1: a request of/),
  ]);
});

test('stopping it stops all connections, also those that come later', async () => {
  const { connections, connect } = await open();
  const wires = [connect('a'), connect('b')].map(({ wire }) => wire);
  connections.stop();
  wires.push(connect('c').wire);
  expect(wires.map(({ end }) => end)).toEqual(['graceful', 'graceful', 'graceful']);
  expect(connections.size).toBe(0);
});
