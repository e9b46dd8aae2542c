import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { settingKeys } from '../../../../src/base/config/parse-settings.ts';
import { instanceSettings } from '../../../../src/cli/process/instance.ts';
import { portsOf } from '../../../../src/cli/process/port-steps.ts';
import { allSettings } from '../../../../src/server/all-settings.ts';
import { example, readPage } from '../../../support/examples.ts';

function settingsOf(instance: number, shared: object = {}): Record<string, string> {
  const given = Object.entries(shared).map(
    ([key, value]) => [key, { text: `${value}`, origin: 'file' }] as const,
  );
  const own = instanceSettings(new Map(given), instance);
  return Object.fromEntries([...own].map(([key, { text }]) => [key, text]));
}

test('an instance raises the id and the default ports, and switches no listener on', () => {
  expect(settingsOf(3)).toEqual({
    'node.id': '4',
    'kafka.listeners': 'PLAINTEXT://127.0.0.1:9122',
    'peer.listener': '127.0.0.1:9123',
    'grpc.listener': '127.0.0.1:9125',
    'http.listener': '127.0.0.1:9674',
  });
});

test('each setting that names a listener is raised', () => {
  const keys = Object.values(allSettings)
    .flatMap(settingKeys)
    .filter((key) => /\.listeners?$/.test(key));
  const own = settingsOf(2, Object.fromEntries(keys.map((key) => [key, 'a:1000'])));
  expect(keys.map((key) => own[key])).toEqual(keys.map(() => 'a:1020'));
});

test.each([
  ['A://[::1]:9092 , B://[1::2]:9094', 'A://[::1]:9102 , B://[1::2]:9104'],
  ['A://a:0,B://a:00,C://a:09092', 'A://a:0,B://a:00,C://a:9102'],
  ['a:65525', 'a:65535'],
  ['', ''],
])('the listeners "%s" become "%s"', (shared, own) => {
  expect(settingsOf(1, { 'kafka.listeners': shared })['kafka.listeners']).toBe(own);
});

test('the usual ports of eight instances all differ', () => {
  const shared = { 'kafka.listeners': 'A://a:9092,B://a:9094', 'http.api.listener': 'a:9096' };
  const ports = Array.from({ length: 8 }, (_, at) => Object.values(settingsOf(at, shared)));
  expect(new Set(ports.flat().flatMap(portsOf)).size).toBe(8 * 6);
});

test.each([
  ['/log/audit.log', '/log/audit.instance0.log'],
  ['/log.d/audit', '/log.d/audit.instance0'],
])('the audit file %s becomes %s', (shared, own) => {
  expect(settingsOf(0, { 'access.audit.file': shared })['access.audit.file']).toBe(own);
});

test('a port or an id that gets too large is refused', () => {
  expect(() => settingsOf(2, { 'grpc.listener': 'a:65516' })).toThrow(
    'file with instance 2: grpc.listener: port 65516 + 20 is above 65535; give an instance up to 1, or a lower port',
  );
  expect(() => settingsOf(1, { 'node.id': 2 ** 31 - 1 })).toThrow(
    /^file with instance 1: node.id: "2147483648" is not valid/,
  );
});

const MACHINE = parse(readPage('deploy/systemd/varve.yaml'));

test("an instance does not take the id of another machine's voter", () => {
  expect(settingsOf(0, MACHINE)['node.id']).toBe('1');
  expect(() => settingsOf(1, MACHINE)).toThrow(
    'voter 2 is at varve-2.example.com:9093, but instance 1 is node 2 with the peer port 9103',
  );
});

test("the manual's three machines have 24 nodes, and a voter each", () => {
  const changes = parse(example('src/manual/operating/sizing.md', 'Large machines'));
  const nodes = [1, 2, 3].flatMap((machine) => {
    const shared = {
      ...MACHINE,
      ...changes,
      'node.id': machine * changes['node.id'],
      'peer.advertised.listener': `varve-${machine}.example.com:9093`,
    };
    return Array.from({ length: 8 }, (_, instance) => settingsOf(instance, shared));
  });
  const ids = nodes.map((node) => node['node.id']);
  const peers = nodes.map((node) => node['peer.advertised.listener']);
  expect([new Set(ids).size, new Set(peers).size]).toEqual([24, 24]);
  expect([0, 8, 16].map((at) => `${ids[at]}@${peers[at]}`).join()).toBe(
    changes['controller.quorum.voters'],
  );
});

test('the template is the unit of a single node, with an instance and a memory limit', () => {
  const linesOf = (name: string): string[] =>
    readPage(`deploy/systemd/${name}.service`).match(/^[^#\n].*/gm)!;
  const [single, template] = [linesOf('varve'), linesOf('varve@')];
  expect(template.filter((line) => !single.includes(line))).toEqual([
    'Description=Varve node, instance %i',
    `${single.find((line) => line.startsWith('ExecStart='))} --instance %i`,
    'RestartPreventExitStatus=2 78',
    'MemoryMax=11%',
  ]);
  expect(template).toHaveLength(single.length + 1);
});
