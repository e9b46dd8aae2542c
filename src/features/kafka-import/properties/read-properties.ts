import type { ConnectionOptions } from 'node:tls';
import { type Address, parseAddress } from '../../../base/rpc/address.ts';
import { BackupError } from '../../backup/errors.ts';
import { type PropertiesDeps, readSmall } from './files.ts';
import { type Property, parseProperties } from './parse-properties.ts';
import { readSasl, type Sasl } from './read-sasl.ts';
import { readTls } from './read-tls.ts';
import { type Setting, Settings } from './settings.ts';
import { unusedSettings } from './unused-settings.ts';

export type { PropertiesDeps, Sasl };

export interface KafkaAccess {
  readonly brokers: readonly { readonly host: string; readonly port: number }[];
  readonly clientId: string;
  /** Spread into `tls.connect` beside host, port and servername. Undefined without TLS. */
  readonly tls: ConnectionOptions | undefined;
  readonly sasl: Sasl | undefined;
}

/**
 * Reads how to connect from a client's properties file. Without one the connection is plain.
 *
 * @param bootstrapServers overrides the file's `bootstrap.servers`
 */
export async function readProperties(
  path: string | undefined,
  bootstrapServers: string | undefined,
  deps: PropertiesDeps,
): Promise<KafkaAccess> {
  const properties =
    path === undefined
      ? new Map<string, Property>()
      : parseProperties(await readSmall(path, path, deps));
  for (const warning of unusedSettings(properties)) deps.warn(warning);
  const settings = new Settings(properties, deps);
  const brokers = brokersOf(
    bootstrapServers === undefined
      ? settings.get('bootstrap.servers', 'metadata.broker.list')
      : { name: '--bootstrap-server', value: bootstrapServers },
  );
  const given = settings.get('security.protocol');
  const protocol = given?.value.toUpperCase() ?? 'PLAINTEXT';
  if (!/^(?:SASL_)?(?:PLAINTEXT|SSL)$/.test(protocol)) {
    throw new BackupError(`${given!.name} must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL`);
  }
  const uses = (layer: string): boolean => {
    if (protocol.includes(layer)) return true;
    const prefix = `${layer.toLowerCase()}.`;
    if ([...properties.keys()].some((key) => key.startsWith(prefix))) {
      deps.warn(
        `the ${prefix}* settings are ignored, as security.protocol is ${protocol}; choose one with ${layer} to use them`,
      );
    }
    return false;
  };
  return {
    brokers,
    clientId: settings.get('client.id')?.value ?? 'varve-import',
    sasl: uses('SASL') ? readSasl(settings, deps) : undefined,
    tls: uses('SSL') ? await readTls(settings, deps) : undefined,
  };
}

function brokersOf(setting: Setting | undefined): Address[] {
  const entries = setting?.value.split(/[\s,]+/).filter((entry) => entry !== '') ?? [];
  if (entries.length === 0) {
    throw new BackupError(
      'no Kafka broker is named; give --bootstrap-server HOST:PORT, or bootstrap.servers in the properties',
    );
  }
  return entries.map((entry, index) => {
    // Kafka's clients skip the name of a listener, and librdkafka's assume the port.
    const address = entry.replace(/^\w+:\/\//, '');
    try {
      return parseAddress(/^[\w.-]+$|\]$/.test(address) ? `${address}:9092` : address);
    } catch {
      throw new BackupError(
        `entry ${index + 1} of ${setting!.name} is no address; write HOST:PORT, and IPv6 as [::1]:9092`,
      );
    }
  });
}
