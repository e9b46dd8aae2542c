import { SettingError } from '../../base/config/setting.ts';
import { isLoopback } from '../../base/model/hosts.ts';
import { formatAddress, parseAddress } from '../../base/rpc/address.ts';
import type { TlsOptions } from '../../base/rpc/transport.ts';
import type { ServerConfig } from '../server-config.ts';
import type { KafkaListenerPlan } from './kafka-listeners.ts';

/** The keys of a listener's settings. */
export interface ListenerKeys {
  readonly key: string;
  readonly advertisedKey: string;
  readonly tlsPrefix: string;
  /** The key for the certificate authorities, if it is not the prefix with `client.ca.file`. */
  readonly caKey?: string;
}

const GRPC_KEYS: ListenerKeys = {
  key: 'grpc.listener',
  advertisedKey: 'grpc.advertised.listener',
  tlsPrefix: 'grpc.tls',
};

/**
 * Refuses a listener beyond loopback, unless it requires client certificates or `insecure` is set.
 */
export function checkListener(
  listener: string,
  tls: TlsOptions | undefined,
  insecure: boolean,
  { key, tlsPrefix, caKey = `${tlsPrefix}.client.ca.file` }: ListenerKeys = GRPC_KEYS,
): void {
  if (!mustKnowCallers(listener, insecure) || tls?.ca !== undefined) return;
  throw new SettingError(
    key,
    `${listener} can be reached from other machines, and ${
      tls === undefined ? 'neither TLS nor' : 'no'
    } client certificates are set: set ${tlsPrefix}.cert.file, ${tlsPrefix}.key.file and ${caKey}, listen on 127.0.0.1, or set insecure=true to let anybody do anything`,
  );
}

/** Whether other machines reach a listener that is not meant for everybody. */
export const mustKnowCallers = (listener: string, insecure: boolean): boolean =>
  !insecure && !isLoopback(parseAddress(listener).host);

/**
 * Refuses a gRPC listener beyond loopback that takes calls without TLS, unless `insecure` is set.
 * The listener of the HTTP API follows the same settings.
 */
export function checkGrpcListener(
  config: Pick<ServerConfig, 'grpcListener' | 'insecure' | 'tlsMode' | 'tlsClientAuth'>,
  tls: TlsOptions | undefined,
  listener: string = config.grpcListener,
  key: string = GRPC_KEYS.key,
): void {
  const { insecure } = config;
  if (config.tlsClientAuth === 'requested' && tls?.ca === undefined)
    throw new SettingError(
      'grpc.tls.client.auth',
      'give the authorities of the clients in grpc.tls.client.ca.file',
    );
  if (config.tlsMode === 'optional') checkPassingMode(listener, tls, insecure, 'grpc.tls');
  if (tls !== undefined || !mustKnowCallers(listener, insecure)) return;
  throw new SettingError(
    key,
    `${listener} can be reached from other machines, and neither TLS nor client certificates are set: set grpc.tls.cert.file and grpc.tls.key.file so that clients can log in, listen on 127.0.0.1, or set insecure=true to let anybody do anything`,
  );
}

/** A listener that takes connections with and without TLS is as open as one without. */
export function checkPassingMode(
  listener: string,
  tls: TlsOptions | undefined,
  insecure: boolean,
  prefix: string,
): void {
  if (tls === undefined)
    throw new SettingError(`${prefix}.mode`, `it needs ${prefix}.cert.file and ${prefix}.key.file`);
  if (mustKnowCallers(listener, insecure))
    throw new SettingError(
      `${prefix}.mode`,
      `${listener} would take connections without TLS from other machines: keep insecure=true until the mode is required`,
    );
}

const KAFKA_KEYS: ListenerKeys = {
  key: 'kafka.listeners',
  advertisedKey: 'kafka.advertised.listeners',
  tlsPrefix: 'kafka.tls',
};

/**
 * Checks a Kafka listener as `checkListener` does. One with TLS also needs certificates. SASL_SSL
 * may be anywhere.
 */
export function checkKafkaListener(
  { name, address, advertised, isTls, isSasl }: KafkaListenerPlan,
  tls: TlsOptions | undefined,
  insecure: boolean,
): void {
  if (isTls && tls === undefined) {
    throw new SettingError(
      'kafka.tls.cert.file',
      `listener ${name} speaks SSL: give a certificate, and its key in kafka.tls.key.file`,
    );
  }
  if (!isSasl) checkListener(address, isTls ? tls : undefined, insecure, KAFKA_KEYS);
  else if (!isTls && mustKnowCallers(address, insecure)) {
    throw new SettingError(
      KAFKA_KEYS.key,
      `${address} can be reached from other machines, and SASL_PLAINTEXT lets anybody on the way read and take over a connection: use SASL_SSL, listen on 127.0.0.1, or set insecure=true`,
    );
  }
  checkAdvertised(advertised === null ? address : formatAddress(advertised), KAFKA_KEYS);
}

const PEER_KEYS: ListenerKeys = {
  key: 'peer.listener',
  advertisedKey: 'peer.advertised.listener',
  tlsPrefix: 'peer.tls',
  caKey: 'peer.tls.ca.file',
};

/**
 * Checks the peer listener as `checkListener` does. With TLS it also needs an authority to trust.
 */
export function checkPeerListener(
  listener: string,
  advertised: string,
  tls: TlsOptions | undefined,
  insecure: boolean,
): void {
  if (tls !== undefined && tls.ca === undefined) {
    const what =
      'nodes that speak TLS check each other: give the authorities of their certificates';
    throw new SettingError('peer.tls.ca.file', what);
  }
  checkListener(listener, tls, insecure, PEER_KEYS);
  checkAdvertised(advertised, PEER_KEYS);
}

const WILDCARDS: ReadonlySet<string> = new Set(['0.0.0.0', '::']);

/** Refuses to advertise an address, such as 0.0.0.0, to which clients cannot connect. */
export function checkAdvertised(
  address: string,
  { advertisedKey }: ListenerKeys = GRPC_KEYS,
): void {
  if (!WILDCARDS.has(parseAddress(address).host)) return;
  throw new SettingError(
    advertisedKey,
    `others would be told to connect to ${address}, which is every address and none; give the HOST:PORT by which they reach this node`,
  );
}
