import { cpSync, existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { execute } from '../command.ts';
import { deployFile, PROJECT } from './tools.ts';

/** A stage of the Dockerfile as a folder. */
export interface Image {
  readonly root: string;
  user: string;
  workdir: string;
  /** By instruction: ENTRYPOINT, CMD, HEALTHCHECK. */
  readonly commands: Record<string, readonly string[]>;
}

export interface ChrootOptions {
  readonly env: Readonly<Record<string, string>>;
  /** Writable folders of this machine, by their paths inside. */
  readonly mounts: Readonly<Record<string, string>>;
}

/** These folders of this machine, and its Node, stand in for the base image. */
const BASE = ['/bin', '/lib', '/lib64', '/usr/bin', '/usr/lib', '/etc/ssl', '/dev', '/proc'];

/** The command line that runs `command` in an image. Its mounts end with the process. */
export function inImage(
  image: Image,
  { env, mounts }: ChrootOptions,
  command: readonly string[],
): string[] {
  const bind = (from: string, to: string, mode: string): string => {
    mkdirSync(image.root + to, { recursive: true });
    return `mount -o rbind,${mode} '${from}' '${image.root}${to}'`;
  };
  const script = [
    // Only the steps of the build run as root and may write.
    bind(image.root, '', image.user === '0:0' ? 'rw' : 'ro'),
    ...BASE.filter(existsSync).map((path) => bind(path, path, 'ro')),
    ...Object.entries(mounts).map(([inside, path]) => bind(path, inside, 'rw')),
    'exec "$@"',
  ].join(' && ');
  const variables = Object.entries({ PATH: '/usr/local/bin:/usr/bin:/bin', HOME: '/', ...env });
  return [
    ...['unshare', '--mount', 'sh', '-c', script, 'sh'],
    ...['chroot', `--userspec=${image.user}`, image.root, 'env', '-i', '-C', image.workdir],
    ...variables.map(([name, value]) => `${name}=${value}`),
    ...command,
  ];
}

export const executeLine = ([program, ...args]: readonly string[], input = ''): Promise<string> =>
  execute(program!, args, { input });

/** Carries out deploy/Dockerfile without a container engine. */
export async function buildImage(folder: string): Promise<Image> {
  const npm = await npmOfMachine();
  const stages = new Map<string, Image>();
  let image!: Image;
  const dockerfile = deployFile('Dockerfile').replaceAll('\\\n', '');
  for (const [, instruction, rest = ''] of dockerfile.matchAll(/^([A-Z]+) (.*)/gm)) {
    const words = rest.split(' ');
    switch (instruction) {
      case 'FROM':
        image = baseImage(join(folder, `stage-${stages.size}`));
        stages.set(`--from=${words[2]}`, image);
        break;
      case 'WORKDIR':
        image.workdir = rest;
        break;
      case 'USER':
        image.user = rest;
        break;
      case 'COPY': {
        const context = rest.startsWith('--') ? stages.get(words.shift()!)!.root : PROJECT;
        const to = words.pop()!;
        for (const from of words) {
          const target = resolve(image.workdir, to, to.endsWith('/') ? basename(from) : '');
          cpSync(join(context, from), image.root + target, {
            recursive: true,
            verbatimSymlinks: true,
          });
        }
        break;
      }
      case 'RUN':
        await executeLine(inImage(image, npm, ['sh', '-c', rest]));
        break;
      case 'ENTRYPOINT':
      case 'CMD':
      case 'HEALTHCHECK':
        image.commands[instruction] = JSON.parse(rest.slice(rest.indexOf('[')));
        break;
      case 'EXPOSE':
      case 'VOLUME':
        break;
      default:
        throw new Error(`this test does not know the instruction ${instruction}`);
    }
  }
  return image;
}

function baseImage(root: string): Image {
  mkdirSync(`${root}/tmp`, { recursive: true });
  cpSync(process.execPath, `${root}/usr/local/bin/node`);
  symlinkSync('/npm/bin/npm-cli.js', `${root}/usr/local/bin/npm`);
  for (const path of ['/etc/hosts', '/etc/resolv.conf'].filter(existsSync)) {
    cpSync(path, root + path, { dereference: true });
  }
  writeFileSync(`${root}/etc/nsswitch.conf`, 'hosts: files dns\n');
  return { root, user: '0:0', workdir: '/', commands: {} };
}

/** The npm of this machine, with its registry and its cache. */
async function npmOfMachine(): Promise<ChrootOptions> {
  const ask = async (line: string) => (await execute('sh', ['-c', line])).trim();
  return {
    env: {
      npm_config_registry: await ask('npm config get registry'),
      npm_config_cache: '/npm-cache',
      npm_config_prefer_offline: 'true',
      npm_config_update_notifier: 'false',
      NODE_EXTRA_CA_CERTS: process.env['NODE_EXTRA_CA_CERTS'] ?? '',
    },
    mounts: {
      '/npm': dirname(dirname(await ask('realpath "$(command -v npm)"'))),
      '/npm-cache': await ask('npm config get cache'),
    },
  };
}
