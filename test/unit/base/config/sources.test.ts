import { expect, test } from 'vitest';
import { setting } from '../../../../src/base/config/setting.ts';
import { collectSettings, variableName } from '../../../../src/base/config/sources.ts';
import { allSettings } from '../../../../src/server/all-settings.ts';

const text = (key: string) => setting.text({ key, default: '', doc: '' });
const groups = [
  {
    segmentBytes: text('log.segment.bytes'),
    retentionMs: setting.ms({
      key: 'log.retention.ms',
      default: 1,
      inUnits: { 'log.retention.minutes': 'm', 'log.retention.hours': 'h' },
      doc: '',
    }),
  },
  { nodeId: text('node.id'), rack: text('rack') },
];

test('a file is overridden by variables, those by flags, the last flag wins', async () => {
  const { given } = await collectSettings(
    {
      file: { path: 'v.yaml', text: 'rack: file\nnode.id: 1\nlog.segment.bytes: 1\n' },
      variables: { VARVE_NODE_ID: '2', VARVE_LOG_SEGMENT_BYTES: '2' },
      flags: ['log.segment.bytes=3', 'log.segment.bytes=4'],
    },
    groups,
  );
  expect(Object.fromEntries(given)).toEqual({
    rack: { text: 'file', origin: 'v.yaml:1:1' },
    'node.id': { text: '2', origin: 'VARVE_NODE_ID' },
    'log.segment.bytes': { text: '4', origin: '--set' },
  });
});

test('no source, no settings', async () => {
  expect(await collectSettings({}, groups)).toEqual({ given: new Map(), warnings: [] });
});

test('the variable of a key is in upper case with underscores for dots', () => {
  expect(variableName('log.segment.bytes')).toBe('VARVE_LOG_SEGMENT_BYTES');
});

test('a variable that fits no key is a warning with the nearest one', async () => {
  const { given, warnings } = await collectSettings(
    { variables: { VARVE_LOG_SEGMENT_BYTE: '1', VARVE_SERVICE_HOST: '10.0.0.1' } },
    groups,
  );
  expect(given.size).toBe(0);
  expect(warnings).toEqual([
    'VARVE_LOG_SEGMENT_BYTE is the variable of no setting, did you mean VARVE_LOG_SEGMENT_BYTES',
    'VARVE_SERVICE_HOST is the variable of no setting',
  ]);
});

test("variables of others and the path of the file are nobody's business", async () => {
  const variables = { PATH: '/bin', VARVE_CONFIG: 'v.yaml', VARVE_RACK: undefined };
  const { given, warnings } = await collectSettings({ variables }, groups);
  expect(given.size).toBe(0);
  expect(warnings).toEqual([]);
});

test('the value of a flag is all after the first equals sign', async () => {
  const { given } = await collectSettings({ flags: ['rack=a=b', 'node.id='] }, groups);
  expect(given.get('rack')?.text).toBe('a=b');
  expect(given.get('node.id')?.text).toBe('');
});

test.each(['rack', '=1', ''])('the flag %j is refused', async (flag) => {
  await expect(collectSettings({ flags: [flag] }, groups)).rejects.toThrow('give key=value');
});

test('an unknown key of a file or a flag is kept for checkUnknown to refuse', async () => {
  const { given } = await collectSettings({ flags: ['rak=a'] }, groups);
  expect(given.has('rak')).toBe(true);
});

test('hours override milliseconds of an earlier source, not of their own', async () => {
  const retention = async (
    text: string,
    variables: { [name: string]: string } = {},
    ...flags: string[]
  ) => {
    const sources = { file: { path: 'v.yaml', text }, variables, flags };
    const { given } = await collectSettings(sources, groups);
    return [...given];
  };
  const inFile = 'log.retention.hours: 168\nlog.retention.ms: 5\n';
  const key = 'log.retention.ms';
  expect(await retention(inFile)).toEqual([[key, { text: '5', origin: 'v.yaml:2:1' }]]);
  expect(await retention(inFile, { VARVE_LOG_RETENTION_HOURS: '2' })).toEqual([
    [key, { text: '2h', origin: 'VARVE_LOG_RETENTION_HOURS' }],
  ]);
  expect(await retention(inFile, {}, 'log.retention.minutes=7', 'log.retention.hours=1')).toEqual([
    [key, { text: '7m', origin: '--set' }],
  ]);
});

test.each([
  ['VARVE_ACCESS_MODES', 'VARVE_ACCESS_MODE'],
  ['VARVE_LOG_RETENTON_MS', 'VARVE_LOG_RETENTION_MS'],
  ['VARVE_LOG_RETENTION_HOUR', 'VARVE_LOG_RETENTION_HOURS'],
  ['VARVE_GRPC_TSL_CERT_FILE', 'VARVE_GRPC_TLS_CERT_FILE'],
  ['VARVE_SUPERUSERS', 'VARVE_SUPER_USERS'],
])('%s is refused, as a node without that setting may leak or lose data', async (name, meant) => {
  const collected = collectSettings({ variables: { [name]: '1' } }, Object.values(allSettings));
  await expect(collected).rejects.toThrow(
    `${name}: is the variable of no setting, did you mean ${meant}`,
  );
});

test('the variables that Kubernetes adds for services stop no node', async () => {
  const names = ['PORT', 'SERVICE_HOST', 'PORT_9095_TCP', 'PEER_PORT', 'ACCESS_PORT', 'TLS_PORT'];
  const variables = Object.fromEntries(names.map((name) => [`VARVE_${name}`, '1']));
  const { warnings } = await collectSettings({ variables }, Object.values(allSettings));
  expect(warnings).toHaveLength(names.length);
});
