import { expect } from 'vitest';
import type { ConnectionDeps } from '../../../../src/api/kafka/connection-ports.ts';
import type { Grant } from '../../../../src/base/model/grants.ts';
import { accessWorld } from '../../../support/access-world.ts';
import type { Message } from '../../../support/kafka-messages.ts';
import { apiNamed, requestFrame, responseOf } from '../../../support/kafka-requests.ts';
import { type Ask, logIn, PASSWORD, requestOf } from '../../../support/kafka-rights.ts';
import { ConnectionWorld } from './connection-world.ts';
import { TwinWire } from './twin-wire.ts';

/** A broker that enforces rights, and connections to its SASL listener. */
export async function securedWorld(settings: Record<string, string> = {}) {
  const access = await accessWorld(settings);
  const connect = (more: Partial<ConnectionDeps> = {}) => {
    const kafka = new ConnectionWorld(access.world, new TwinWire(), { needsSasl: true, ...more });
    /** Null if the connection is closed in place of an answer. */
    const call: Ask = async (name, version, given: Message) => {
      const { wire, world } = kafka;
      const before = wire.frames.length;
      await kafka.send(requestFrame(apiNamed(name), version, 77, requestOf(name, given)));
      await world.until(() => wire.frames.length > before || wire.end !== 'open');
      await kafka.turn();
      const frame = wire.frames[before];
      const response = frame === undefined ? null : responseOf(apiNamed(name), version, frame);
      // A failed login closes its connection a little later.
      if (name.startsWith('Sasl') && response?.errorCode && more.needsSasl !== false) {
        await world.until(() => wire.end !== 'open');
        expect(kafka.refused).toEqual([expect.stringContaining('login failed')]);
      }
      return response;
    };
    return Object.assign(kafka, { call });
  };
  const connectAs = async (user: string) => {
    const kafka = connect();
    const { errorCode, errorMessage } = await logIn(kafka.call, user);
    if (errorCode !== 0) throw new Error(errorMessage);
    return kafka;
  };
  /** Creates a user, and connects as it. */
  const user = async (name: string, ...grants: Omit<Grant, 'user'>[]) => {
    await access.setPassword(name, PASSWORD);
    await access.grant(...grants.map((grant) => ({ ...grant, user: name })));
    return await connectAs(name);
  };
  return { ...access, connect, connectAs, user };
}

/** Joins once the coordinator is ready. */
export async function joinShareGroup(kafka: ConnectionWorld & { call: Ask }, member: Message) {
  await kafka.call('FindCoordinator', 3, { key: member.groupId });
  await kafka.world.pass(1_000);
  const { errorCode, errorMessage } = await kafka.call('ShareGroupHeartbeat', 1, member);
  if (errorCode !== 0) throw new Error(errorMessage);
}
