import { expect, onTestFinished, vi } from 'vitest';
import { ResponsePermit } from '../../../../src/api/gateway/response-permit.ts';
import { memberCursor } from '../../../../src/api/gateway/tokens.ts';
import { RpcCode } from '../../../../src/base/rpc/transport.ts';
import type { ClusterOptions } from '../../../support/client-world.ts';
import { callRecords } from '../../../support/record-calls.ts';
import { basic, securedWorld } from '../../../support/secured-world.ts';

export const bytes = (text: unknown): Uint8Array => Buffer.from(`${text}`);
export const numbers = (count: number, from = 0): string[] =>
  Array.from({ length: count }, (_, at) => `${from + at}`);
export const keyed = (texts: string[]) =>
  texts.map((text) => ({ key: bytes(text), value: bytes(text) }));
export const valuesOf = ({ jobs, records = jobs }): string[] =>
  records.map(({ value }) => value && Buffer.from(value).toString());

/** The permits of the next calls last until their time is up. */
export function withSlowCallers() {
  return vi.spyOn(ResponsePermit.prototype, 'end').mockImplementation(() => {});
}

/** Three nodes with the topic `t`. Each call goes to the next node, unless it names one. */
export async function gatewayWorld(partitionCount = 1, options: ClusterOptions = {}) {
  const world = await securedWorld({
    nodes: 3,
    ...options,
    settings: { 'offsets.topic.num.partitions': '1', ...options.settings },
  });
  const { cluster, run, admin } = world;
  await run(
    admin.createTopic({ name: 't', partitionCount, replicationFactor: cluster.addresses.length }),
  );
  await world.pass(100);
  onTestFinished(() => {
    const logged = [...cluster.servers.nodes.values()].flatMap(({ log }) => log);
    expect([...cluster.errors, ...logged.filter(({ level }) => level === 'error')]).toEqual([]);
  });
  let calls = 0;
  function begin(
    name,
    {
      node = (calls++ % cluster.addresses.length) + 1,
      user = 'root',
      signal = undefined,
      ...fields
    },
  ) {
    const channel = cluster.servers.transport.connect(cluster.addresses[node - 1], {
      maxMessageBytes: 4 * 1024 * 1024,
      headers: () => ({ authorization: basic(user) }),
    });
    const subject = { topic: 't', topics: ['t'], group: 'g', queue: 'q' };
    return callRecords(channel, name, { ...subject, ...fields }, signal).finally(() =>
      channel.close(),
    );
  }
  /** An answer with which a member of a group only joins is followed by the next one. */
  async function ask(name, fields = {}) {
    const response = await run(begin(name, fields));
    const { cursor, leave } = fields;
    if (name !== 'consume' || leave) return response;
    if (cursor && memberCursor.read(cursor).node === memberCursor.read(response.cursor).node)
      return response;
    const next = await run(begin(name, { ...fields, cursor: response.cursor }));
    return { ...next, warnings: [...response.warnings, ...next.warnings] };
  }
  return {
    ...world,
    begin,
    ask,
    /** `STATUS: message` of a call that fails. */
    async refusal(name, fields = {}): Promise<string> {
      const { status } = await world.failure(begin(name, fields));
      return `${Object.keys(RpcCode)[status.code]}: ${status.message}`;
    },
    /** The values of all answers up to the first empty one, and its cursor. */
    async drain(name, fields = {}) {
      const values: string[] = [];
      for (let { cursor = '' } = fields; ;) {
        const response = await ask(name, { ...fields, cursor });
        ({ cursor } = response);
        if (valuesOf(response).length === 0) return { values, cursor };
        values.push(...valuesOf(response));
      }
    },
  };
}
