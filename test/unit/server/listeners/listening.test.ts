import { expect, test } from 'vitest';
import { listening } from '../../../../src/server/listeners/listening.ts';

const failing = (message) => Promise.reject(new Error(message));

test('an address that cannot be had is named with its setting and another one', async () => {
  await expect(
    listening('grpc.listener', '127.0.0.1:9095', failing('listen EADDRINUSE: address in use')),
  ).rejects.toThrow(
    '127.0.0.1:9095 is in use by another process; choose another one, such as 127.0.0.1:19095, by --set grpc.listener=…',
  );
  await expect(
    listening('http.listener', { host: '::1', port: 80 }, failing('listen EACCES: no')),
  ).rejects.toThrow('[::1]:80 is not allowed: ports below 1024 need more rights');
  await expect(
    listening('grpc.listener', '192.0.2.7:9095', failing('listen EADDRNOTAVAIL: no')),
  ).rejects.toThrow(
    '192.0.2.7:9095 is not an address of this machine; choose another one, such as 127.0.0.1:9095, by --set grpc.listener=…',
  );
});

test('other errors and listeners that open are passed on', async () => {
  await expect(listening('a', 'b:1', failing('no key'))).rejects.toThrow(/^no key$/);
  expect(await listening('a', 'b:1', Promise.resolve(7))).toBe(7);
});
