import { readFile } from 'node:fs/promises';
import { fileText } from '../config/file-text.ts';
import { StoreError } from './store.ts';

/** The value of a profile's setting. A nested one has a key such as `s3/addressing_style`. */
export type Profile = (key: string) => string | undefined;

/** Where `AWS_PROFILE` says that S3 is. Amazon's provider gives only a profile's credentials. */
export async function readProfile(
  variable: (name: string) => string | undefined,
): Promise<Profile> {
  const name = variable('AWS_PROFILE');
  if (name === undefined) return () => undefined;
  const home = variable('HOME') ?? variable('USERPROFILE') ?? '';
  const read = (path: string) => readSettings(path.replace(/^~(?=\/)/, () => home));
  const config = await read(variable('AWS_CONFIG_FILE') ?? '~/.aws/config');
  const credentials = await read(variable('AWS_SHARED_CREDENTIALS_FILE') ?? '~/.aws/credentials');
  const setting = (key: string): string | undefined =>
    config.get(`profile ${name}/${key}`) ??
    (name === 'default' ? config.get(`default/${key}`) : undefined) ??
    credentials.get(`${name}/${key}`);
  const endpoint = config.get(`services ${setting('services')}/s3/endpoint_url`);
  return (key) => (key === 'endpoint_url' ? endpoint : undefined) ?? setting(key);
}

/** The values of an INI file by `SECTION/KEY`, and nested ones by `SECTION/PARENT/KEY`. */
async function readSettings(path: string): Promise<Map<string, string>> {
  const bytes = await readFile(path).catch((cause: Error & { code?: string }) => {
    // Amazon's tools also do without a file that a service's sandbox hides.
    if (['ENOENT', 'ENOTDIR', 'EACCES'].includes(cause.code ?? '')) return new Uint8Array(0);
    throw new StoreError(`cannot read ${path} for AWS_PROFILE: ${cause.message}`, { cause });
  });
  const values = new Map<string, string>();
  let parents: { readonly name: string; readonly indent: number }[] = [];
  for (const line of fileText(bytes).split(/\r?\n/)) {
    const content = line.replace(/(^|\s)[#;].*/, '').trim();
    const section = /^\[(.*)\]$/.exec(content)?.[1];
    if (section !== undefined) parents = [{ name: section.replace(/["']/g, ''), indent: -1 }];
    const [, name, value] = /^(\w+)\s*=\s*(.*)/.exec(content) ?? [];
    if (name === undefined) continue;
    const indent = line.indexOf(name);
    parents = parents.filter((parent) => parent.indent < indent);
    if (value) values.set([...parents.map((parent) => parent.name), name].join('/'), value);
    else parents.push({ name, indent });
  }
  return values;
}
