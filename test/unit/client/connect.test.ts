import { expect, test } from 'vitest';
import { connect } from '../../../src/client/connect.ts';

test('an option of another client is refused before anybody is called', async () => {
  const given = { brokers: ['127.0.0.1:1'], ssl: true };
  await expect(connect(given)).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
    message: '`connect` has no `ssl`; give `tls`',
  });
});

test('an unknown option of `tls` is refused, also from `loadTls`', async () => {
  const tls = { rejectUnauthorized: false };
  for (const given of [{ tls }, { loadTls: () => tls }])
    await expect(connect({ brokers: ['127.0.0.1:1'], ...given })).rejects.toThrow(
      'option `tls` has no `rejectUnauthorized`; it has ca, cert, key',
    );
});
