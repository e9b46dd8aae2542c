import { grpcSettings } from '../../api/grpc/grpc-config.ts';
import { httpApiSettings } from '../../api/http/http-config.ts';
import { type GivenSettings, parseSettings } from '../../base/config/parse-settings.ts';
import type { FileSystem } from '../../base/env/ports.ts';
import { type NodeId, nodeId } from '../../base/model/ids.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import { type Certificates, readTlsFiles } from '../security/tls-files.ts';
import { type ServerConfig, serverSettings } from '../server-config.ts';
import { parseVoters } from '../voters.ts';
import { type KafkaListenerPlan, planKafkaListeners } from './kafka-listeners.ts';
import {
  checkAdvertised,
  checkGrpcListener,
  checkKafkaListener,
  checkPeerListener,
  mustKnowCallers,
} from './listener-policy.ts';
import { TrustedProxies } from './trusted-proxies.ts';

export interface ListenerPlan {
  readonly tls: Readonly<Record<'grpc' | 'kafka' | 'peer' | 'http', Certificates | undefined>>;
  readonly kafka: readonly KafkaListenerPlan[];
  readonly voters: ReadonlyMap<NodeId, string>;
  /** The proxies in front of the gRPC listener. */
  readonly proxies: TrustedProxies;
}

/** Refuses a listener that would be open to strangers, before anything is touched. */
export async function planListeners(
  config: ServerConfig,
  settings: GivenSettings,
  files: FileSystem,
  logger: Logger,
): Promise<ListenerPlan> {
  const read = (prefix: string, certFile: string, keyFile: string, clientCaFile = '') =>
    readTlsFiles({ prefix, certFile, keyFile, clientCaFile }, files, logger);
  const grpc = await read(
    'grpc.tls',
    config.tlsCertFile,
    config.tlsKeyFile,
    config.tlsClientCaFile,
  );
  checkGrpcListener(config, grpc);
  const { listener: ofApi } = parseSettings(httpApiSettings, settings);
  if (ofApi !== '') checkGrpcListener(config, grpc, ofApi, httpApiSettings.listener.key);
  checkAdvertised(config.grpcAdvertisedListener || config.grpcListener);
  // The default listener would let every user of this machine in, whom gRPC asks who it is.
  const asksCallers =
    grpc?.ca !== undefined || mustKnowCallers(config.grpcListener, config.insecure);
  const isOff = asksCallers && !settings.has(serverSettings.kafkaListeners.key);
  const kafkaPlans = isOff ? [] : planKafkaListeners(config);
  const kafka = await read(
    'kafka.tls',
    config.kafkaTlsCertFile,
    config.kafkaTlsKeyFile,
    config.kafkaTlsClientCaFile,
  );
  for (const plan of kafkaPlans) checkKafkaListener(plan, kafka, config.insecure);
  const peer = await read(
    'peer.tls',
    config.peerTlsCertFile,
    config.peerTlsKeyFile,
    config.peerTlsCaFile,
  );
  const voters = parseVoters(config.voters);
  if (voters.size > 0) {
    const { peerListener, peerAdvertisedListener, nodeId: id } = config;
    const told = voters.get(nodeId(id)) ?? peerListener;
    checkPeerListener(peerListener, peerAdvertisedListener || told, peer, config.insecure);
  }
  const http = await read('http.tls', config.httpTlsCertFile, config.httpTlsKeyFile);
  const { trustedProxies } = parseSettings(grpcSettings, settings);
  const proxies = new TrustedProxies(trustedProxies, grpcSettings.trustedProxies.key);
  return { tls: { grpc, kafka, peer, http }, kafka: kafkaPlans, voters, proxies };
}
