import { expect, onTestFinished, vi } from 'vitest';
import { LargeAnswers } from '../../../src/gateway/large-answers.ts';
import { memberCursor } from '../../../src/gateway/tokens.ts';
import { RpcCode } from '../../../src/rpc/transport.ts';
import type { ClusterOptions } from '../../support/client-world.ts';
import { callRecords } from '../../support/record-calls.ts';
import { basic, securedWorld } from '../../support/secured-world.ts';

export const bytes = (text: unknown): Uint8Array => Buffer.from(`${text}`);
export const numbers = (count: number, from = 0): string[] =>
  Array.from({ length: count }, (_, at) => `${from + at}`);
export const keyed = (texts: string[]) =>
  texts.map((text) => ({ key: bytes(text), value: bytes(text) }));
export const valuesOf = ({ jobs, records = jobs }): string[] =>
  records.map(({ value }) => value && Buffer.from(value).toString());

/** The turns of the next calls last until their time is up. */
export function withSlowCallers() {
  const { turnOf } = LargeAnswers.prototype;
  return vi.spyOn(LargeAnswers.prototype, 'turnOf').mockImplementation(function (...call) {
    return { ...turnOf.apply(this, call), end() {} };
  });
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
  let turn = 0;
  function begin(
    name,
    {
      node = (turn++ % cluster.addresses.length) + 1,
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
    const answer = await run(begin(name, fields));
    const { cursor, leave } = fields;
    if (name !== 'consume' || leave) return answer;
    if (cursor && memberCursor.read(cursor).node === memberCursor.read(answer.cursor).node)
      return answer;
    const next = await run(begin(name, { ...fields, cursor: answer.cursor }));
    return { ...next, warnings: [...answer.warnings, ...next.warnings] };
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
      for (let { cursor = '' } = fields; ; ) {
        const answer = await ask(name, { ...fields, cursor });
        ({ cursor } = answer);
        if (valuesOf(answer).length === 0) return { values, cursor };
        values.push(...valuesOf(answer));
      }
    },
  };
}
