import { extname, join } from 'node:path';
import { httpApiSettings } from '../../api/http/http-config.ts';
import { type GivenSetting, parseSettings } from '../../base/config/parse-settings.ts';
import { SettingError } from '../../base/config/setting.ts';
import type { FileSystem } from '../../base/env/ports.ts';
import { nodeId } from '../../base/model/ids.ts';
import { accessSettings } from '../../core/access/access-config.ts';
import { IDENTITY_FILE } from '../../core/log/format/file-names.ts';
import { serverSettings } from '../../server/server-config.ts';
import { parseVoters } from '../../server/voters.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { MAX_PORT, PORT_STEP, portsOf, withPortsRaised } from './port-steps.ts';

type Settings = ReadonlyMap<string, GivenSetting>;

const LISTENERS = [
  serverSettings.grpcListener,
  serverSettings.grpcAdvertisedListener,
  serverSettings.kafkaListeners,
  serverSettings.kafkaAdvertisedListeners,
  serverSettings.peerListener,
  serverSettings.peerAdvertisedListener,
  serverSettings.httpListener,
  httpApiSettings.listener,
];

/** It has no dash, as `instance-3` would be the folder of a partition. */
const nameOf = (instance: number): string => `instance${instance}`;

/**
 * The settings of one of several nodes that share the given ones. The voters stay as they are, as
 * they name the same nodes for all.
 *
 * @throws SettingError
 */
export function instanceSettings(shared: Settings, instance: number): Settings {
  const own = new Map(shared);
  const originOf = (key: string): string =>
    `${shared.get(key)?.origin ?? 'the default'} with instance ${instance}`;
  const set = (key: string, text: string) => own.set(key, { text, origin: originOf(key) });

  const { nodeId: idSetting } = serverSettings;
  set(idSetting.key, `${parseSettings({ id: idSetting }, shared).id + instance}`);

  const by = PORT_STEP * instance;
  for (const listener of LISTENERS) {
    const { text } = parseSettings({ text: listener }, shared);
    const highest = Math.max(...portsOf(text));
    if (highest + by > MAX_PORT) {
      const lower =
        highest > MAX_PORT
          ? ''
          : `an instance up to ${Math.floor((MAX_PORT - highest) / PORT_STEP)}, or `;
      const problem = `port ${highest} + ${by} is above ${MAX_PORT}; give ${lower}a lower port`;
      throw new SettingError(listener.key, problem, originOf(listener.key));
    }
    if (text !== '') set(listener.key, withPortsRaised(text, by));
  }

  // Nodes that share a file would overwrite each other's lines.
  const { file } = parseSettings({ file: accessSettings.auditFile }, shared);
  if (file !== '') {
    const stem = file.slice(0, file.length - extname(file).length);
    set(accessSettings.auditFile.key, `${stem}.${nameOf(instance)}${extname(file)}`);
  }
  checkVoter(own, instance);
  return own;
}

/** With the ids 1, 2 and 3 on three machines, an instance would take the id of another machine's voter. */
function checkVoter(own: Settings, instance: number): void {
  const config = parseSettings(serverSettings, own);
  const voter = parseVoters(config.voters).get(nodeId(config.nodeId));
  const [port] = portsOf(config.peerAdvertisedListener || config.peerListener);
  if (voter === undefined || port === undefined || portsOf(voter)[0] === port) return;
  const { key } = serverSettings.voters;
  throw new SettingError(
    key,
    `voter ${config.nodeId} is at ${voter}, but instance ${instance} is node ${config.nodeId} with the peer port ${port}; give the voter that port, or keep the ids of machines apart, such as node.id 10, 20 and 30`,
    own.get(key)?.origin,
  );
}

/** Refuses the folder of a single node, which would otherwise seem to have lost its data. */
export async function instanceFolder(
  dataDir: string,
  instance: number,
  files: FileSystem,
): Promise<string> {
  const own = join(dataDir, nameOf(instance));
  // The server says what is wrong with a folder that cannot be read.
  if (!(await files.stat(join(dataDir, IDENTITY_FILE)).catch(() => undefined))) return own;
  throw new CommandError(
    ExitCode.badConfig,
    `${dataDir} holds the data of a single node: start that without an instance, move its files into ${join(dataDir, nameOf(0))} to make it instance 0, or give another --data-dir`,
  );
}

/** A new node in the folder of instances would take the id of the first, without its data. */
export async function refuseFolderOfInstances(dataDir: string, files: FileSystem): Promise<void> {
  const names = await files.list(dataDir).catch((): string[] => []);
  if (names.includes(IDENTITY_FILE) || !names.some((name) => /^instance\d+$/.test(name))) return;
  throw new CommandError(
    ExitCode.badConfig,
    `${dataDir} holds the folders of instances: pass --instance N to start one, or give another --data-dir`,
  );
}
