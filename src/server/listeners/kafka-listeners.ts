import { SettingError } from '../../base/config/setting.ts';
import { type Address, formatAddress, parseAddress } from '../../base/rpc/address.ts';
import type { ServerConfig } from '../server-config.ts';

/** One listener of the Kafka API, as the settings have it. */
export interface KafkaListenerPlan {
  readonly name: string;
  readonly address: string;
  /** The address that clients are told, or null for the address where it listens. */
  readonly advertised: Address | null;
  readonly isTls: boolean;
  /** Whether clients must log in with SASL. */
  readonly isSasl: boolean;
}

type KafkaSettings = Pick<
  ServerConfig,
  'kafkaListeners' | 'kafkaAdvertisedListeners' | 'kafkaSecurityProtocols'
>;

const PROTOCOLS = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'];

/** The name of a listener that is given as a bare address. */
const DEFAULT_NAME = 'PLAINTEXT';

/**
 * The listeners that the settings ask for. Names, their protocols and advertised addresses are
 * paired as Kafka does it.
 *
 * @throws SettingError
 */
export function planKafkaListeners(config: KafkaSettings): KafkaListenerPlan[] {
  const listeners = namedAddresses('kafka.listeners', config.kafkaListeners);
  const advertised = namedAddresses('kafka.advertised.listeners', config.kafkaAdvertisedListeners);
  const protocols = protocolsOf(config.kafkaSecurityProtocols);
  for (const name of advertised.keys()) {
    if (listeners.has(name)) continue;
    const known = [...listeners.keys()].join(', ');
    throw new SettingError(
      'kafka.advertised.listeners',
      `there is no listener ${name}; kafka.listeners has ${known}`,
    );
  }
  return [...listeners].map(([name, address]) => {
    const protocol = protocols.get(name);
    if (protocol === undefined) {
      throw new SettingError(
        'kafka.listener.security.protocol.map',
        `nothing is said of listener ${name}; add ${name}:PROTOCOL with one of ${PROTOCOLS.join(', ')}`,
      );
    }
    return {
      name,
      address: formatAddress(address),
      advertised: advertised.get(name) ?? null,
      isTls: protocol.endsWith('SSL'),
      isSasl: protocol.startsWith('SASL_'),
    };
  });
}

const items = (text: string): string[] =>
  text
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '');

function namedAddresses(key: string, text: string): Map<string, Address> {
  const found = new Map<string, Address>();
  for (const item of items(text)) {
    const [, name = DEFAULT_NAME, rest] = /^(?:([A-Za-z][\w-]*):\/\/)?(.*)$/.exec(item)!;
    if (found.has(name)) throw new SettingError(key, `listener ${name} stands twice in it`);
    try {
      found.set(name, parseAddress(rest!));
    } catch (error) {
      const { message } = error as Error;
      throw new SettingError(key, `"${item}" is not NAME://HOST:PORT: ${message}`);
    }
  }
  return found;
}

function protocolsOf(text: string): Map<string, string> {
  const key = 'kafka.listener.security.protocol.map';
  return new Map(
    items(text).map((item) => {
      const [name, protocol = '', ...rest] = item.split(':');
      if (!PROTOCOLS.includes(protocol) || rest.length > 0 || name === '') {
        throw new SettingError(
          key,
          `"${item}" is not NAME:PROTOCOL with one of ${PROTOCOLS.join(', ')}`,
        );
      }
      return [name!, protocol];
    }),
  );
}
