import { pbkdf2 } from 'node:crypto';
import { promisify } from 'node:util';
import type { PasswordHashing } from './ports.ts';

export const nodeHashing: PasswordHashing = {
  pbkdf2: (password, salt, iterations, { digest, bytes }) =>
    promisify(pbkdf2)(password, salt, iterations, bytes, digest),
};
