import { readdirSync, statSync, truncateSync } from 'node:fs';
import { expect, test } from 'vitest';
import { connect } from '../../src/client/main.ts';
import { BrokerProcess, TemporaryFolder } from '../support/processes.ts';
import { releasedProgram } from '../support/released-program.ts';

const RECORDS = 100;

test('the last release and this one read the journal that a crash of the other has left', async () => {
  using folder = new TemporaryFolder();
  const released = releasedProgram(folder.path, '94f43c79');
  const data = `${folder.path}/data`;
  await using node = new BrokerProcess(data, '--set', 'log.marks.interval.ms=1h');
  const segment = `${data}/t-0/${'0'.repeat(20)}.log`;
  const sent: string[] = [];
  for (const program of [released, undefined, released, undefined]) {
    node.program = program;
    await node.start();
    await using client = await connect({ brokers: [node.address] });
    if (sent.length === 0) await client.admin().createTopic({ name: 't', partitionCount: 1 });
    const found = [];
    const all = { from: 'earliest', until: 'end', value: 'string' } as const;
    for await (const { value } of client.consumer({ topics: ['t'], ...all })) found.push(value);
    expect(found).toEqual(sent);
    expect(node.log).not.toContain('torn tail');
    const producer = client.producer({ value: 'string' });
    const send = async () => {
      const value = `${sent.length}`;
      await producer.send({ topic: 't', value });
      sent.push(value);
    };
    await send();
    const before = statSync(segment).size;
    for (let n = 1; n < RECORDS; n++) await send();
    await node.kill();
    // Only the journal has the other records durably. The segment may have got them unsynced.
    truncateSync(segment, before);
    expect(readdirSync(data).join()).toContain('commit-journal');
  }
});
