import { SettingError } from '../../base/config/setting.ts';
import { readYaml } from '../../base/config/settings-file.ts';
import type { ConnectOptions } from '../../client/main.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { openCredentialFile } from './credential-file.ts';

type Given = { readonly [field in 'username' | 'password' | 'token']?: unknown };

/**
 * The credentials of a file or of the environment. No option takes one, as all users of a machine
 * see arguments.
 */
export async function readCredentials(
  option: string | undefined,
  { variables, env }: CommandContext,
): Promise<Pick<ConnectOptions, 'auth' | 'loadPassword'>> {
  const path = option ?? (variables['VARVE_CREDENTIALS'] || undefined);
  if (path === undefined) {
    const { VARVE_USERNAME: username, VARVE_PASSWORD: password, VARVE_TOKEN: token } = variables;
    if (!username && !password && !token) return {};
    const auth = checked(
      { username, password, token },
      'set VARVE_USERNAME and VARVE_PASSWORD, or else VARVE_TOKEN',
    );
    return { auth: typeof auth === 'string' ? { token: () => auth } : auth };
  }
  const content = await openCredentialFile(path, env.files);
  const read = async () => {
    const text = await content();
    const given = await readYaml('the file of credentials', path, text).catch((error: unknown) => {
      throw error instanceof SettingError ? new CommandError(ExitCode.usage, error.message) : error;
    });
    // Kubernetes and other providers write a file that has only the token.
    const fields =
      typeof given === 'string' && /^[\w-]+\.[\w-]+\.[\w-]+$/.test(given)
        ? { token: given }
        : given;
    return checked(
      fields ?? {},
      `${path} must have "username: NAME" and "password: PASSWORD", or else a token`,
    );
  };
  const auth = await read();
  const readLike = async <Kind>(first: Kind): Promise<Kind> => {
    const again = await read();
    if (typeof again === typeof first) return again as Kind;
    throw new Error(`${path} has changed between a password and a token; restart the command`);
  };
  return typeof auth === 'string'
    ? { auth: { token: () => readLike(auth) } }
    : { loadPassword: () => readLike(auth) };
}

function checked(
  { username, password, token }: Given,
  right: string,
): string | { username: string; password: string } {
  const isText = (value: unknown): value is string => typeof value === 'string' && value !== '';
  if (isText(token) && !username && !password) return token;
  if (isText(username) && isText(password) && !token) return { username, password };
  throw new CommandError(ExitCode.usage, right);
}
