import { type SettingGroup, setting } from '../base/config/setting.ts';

/** The number of this node, its cluster, and where it listens. */
export interface ServerConfig {
  readonly nodeId: number;
  readonly rack: string;
  readonly machine: string;
  readonly clusterId: string;
  readonly voters: string;
  readonly peerListener: string;
  readonly peerAdvertisedListener: string;
  readonly peerTlsCertFile: string;
  readonly peerTlsKeyFile: string;
  readonly peerTlsCaFile: string;
  readonly peerTlsMode: 'accept' | 'dial' | 'required';
  readonly peerPrincipals: string;
  readonly grpcListener: string;
  readonly grpcAdvertisedListener: string;
  readonly httpListener: string;
  readonly insecure: boolean;
  readonly httpInsecure: boolean;
  readonly httpTlsCertFile: string;
  readonly httpTlsKeyFile: string;
  readonly tlsCertFile: string;
  readonly tlsKeyFile: string;
  readonly tlsClientCaFile: string;
  readonly tlsMode: 'optional' | 'required';
  readonly tlsClientAuth: 'requested' | 'required';
  readonly kafkaListeners: string;
  readonly kafkaAdvertisedListeners: string;
  readonly kafkaSecurityProtocols: string;
  readonly kafkaTlsCertFile: string;
  readonly kafkaTlsKeyFile: string;
  readonly kafkaTlsClientCaFile: string;
  readonly shutdownTimeoutMs: number;
}

export const serverSettings: SettingGroup<ServerConfig> = {
  nodeId: setting.int({
    key: 'node.id',
    default: 1,
    min: 0,
    max: 2 ** 31 - 1,
    doc: 'Number of this node in its cluster. It is written into the data directory and cannot change.',
  }),
  rack: setting.text({
    key: 'broker.rack',
    default: '',
    doc: 'Rack, zone or host of the node; replicas of a partition go to different ones where possible.',
  }),
  machine: setting.text({
    key: 'broker.machine',
    default: '',
    doc: 'The machine that the node runs on; unless it is set, its host name. Replicas of a partition go to different ones where possible, and without a rack it counts as the rack.',
  }),
  clusterId: setting.text({
    key: 'cluster.id',
    default: '',
    doc: 'Id that a new cluster gets, or that an existing data directory must have. Empty: a new one is drawn, and any is accepted.',
  }),
  voters: setting.text({
    key: 'controller.quorum.voters',
    default: '',
    doc: 'The nodes that form the cluster, as ID@HOST:PORT of their peer listeners, with commas between; the same on all nodes. Later it only says where to find them. Empty: this node is a cluster by itself, and has no peer listener.',
  }),
  peerListener: setting.text({
    key: 'peer.listener',
    default: '127.0.0.1:9093',
    doc: 'HOST:PORT where the other nodes of the cluster reach this one; port 0 picks a free one.',
  }),
  peerAdvertisedListener: setting.text({
    key: 'peer.advertised.listener',
    default: '',
    doc: 'HOST:PORT that other nodes are told to connect to. Empty: what the voters say of this node, or else the listener itself.',
  }),
  peerTlsCertFile: setting.text({
    key: 'peer.tls.cert.file',
    default: '',
    doc: 'PEM file with the certificate chain that this node shows to others, as server and as client; with key and authorities it switches TLS between nodes on.',
  }),
  peerTlsKeyFile: setting.text({
    key: 'peer.tls.key.file',
    default: '',
    doc: 'PEM file with the private key of that certificate.',
  }),
  peerTlsCaFile: setting.text({
    key: 'peer.tls.ca.file',
    default: '',
    doc: 'PEM file with the authorities whose certificates other nodes must present.',
  }),
  peerTlsMode: setting.oneOf({
    key: 'peer.tls.mode',
    default: 'required',
    values: ['accept', 'dial', 'required'],
    doc: 'Switches a running cluster to TLS between nodes, with one round of restarts for each value. accept: the peer listener takes connections with and without TLS. dial: the node also connects with TLS. required: it takes no others.',
  }),
  peerPrincipals: setting.text({
    key: 'peer.principals',
    default: '',
    doc: 'The principals of the certificates of all nodes, with semicolons between: User:CN=node-1;User:CN=node-2. The peer listener refuses all others. Empty: it takes every certificate of its authorities, which then must sign no clients.',
  }),
  grpcListener: setting.text({
    key: 'grpc.listener',
    default: '127.0.0.1:9095',
    doc: 'HOST:PORT of the gRPC API; port 0 picks a free one.',
  }),
  grpcAdvertisedListener: setting.text({
    key: 'grpc.advertised.listener',
    default: '',
    doc: 'HOST:PORT that clients are told to connect to. Empty: the listener itself.',
  }),
  httpListener: setting.text({
    key: 'http.listener',
    default: '127.0.0.1:9644',
    doc: 'HOST:PORT of the console, metrics and health (/, /metrics, /healthz, /readyz); empty for none.',
  }),
  insecure: setting.boolean({
    key: 'insecure',
    default: false,
    doc: 'Allows a gRPC or Kafka listener beyond loopback without TLS and client certificates: anybody who reaches it may do anything.',
  }),
  httpInsecure: setting.boolean({
    key: 'http.insecure',
    default: false,
    doc: 'Lets anybody who reaches the HTTP listener read the metrics and the details of health checks, which name topics and groups. `insecure` does so, too. Otherwise other machines need a login for metrics.',
  }),
  httpTlsCertFile: setting.text({
    key: 'http.tls.cert.file',
    default: '',
    doc: 'PEM file with the certificate chain of the HTTP listener; with the key file it switches TLS on. The console then works beyond loopback and beside client certificates, with a login.',
  }),
  httpTlsKeyFile: setting.text({
    key: 'http.tls.key.file',
    default: '',
    doc: 'PEM file with the private key of the HTTP listener.',
  }),
  tlsCertFile: setting.text({
    key: 'grpc.tls.cert.file',
    default: '',
    doc: 'PEM file with the certificate chain of the gRPC listener; with the key file it switches TLS on.',
  }),
  tlsKeyFile: setting.text({
    key: 'grpc.tls.key.file',
    default: '',
    doc: 'PEM file with the private key of the gRPC listener.',
  }),
  tlsClientCaFile: setting.text({
    key: 'grpc.tls.client.ca.file',
    default: '',
    doc: 'PEM file with the authorities whose client certificates are accepted; with it every client must present one (mTLS), unless grpc.tls.client.auth is requested.',
  }),
  tlsMode: setting.oneOf({
    key: 'grpc.tls.mode',
    default: 'required',
    values: ['optional', 'required'],
    doc: 'With optional, a gRPC listener that has a certificate also takes connections without TLS, while clients move to it.',
  }),
  tlsClientAuth: setting.oneOf({
    key: 'grpc.tls.client.auth',
    default: 'required',
    values: ['requested', 'required'],
    doc: 'With requested, a gRPC client may log in with a password or token in place of a certificate of grpc.tls.client.ca.file.',
  }),
  kafkaListeners: setting.text({
    key: 'kafka.listeners',
    default: 'PLAINTEXT://127.0.0.1:9092',
    doc: 'Where Kafka clients are served: NAME://HOST:PORT, several with commas between; empty for nowhere. Port 0 picks a free one. Unless it is set, there is none if gRPC clients must show a certificate or log in.',
  }),
  kafkaAdvertisedListeners: setting.text({
    key: 'kafka.advertised.listeners',
    default: '',
    doc: 'What the clients of a listener are told to connect to, as NAME://HOST:PORT with the name of the listener. A listener that is left out advertises its own address.',
  }),
  kafkaSecurityProtocols: setting.text({
    key: 'kafka.listener.security.protocol.map',
    default: 'PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL',
    doc: 'What the listeners of a name speak, as NAME:PROTOCOL: PLAINTEXT, SSL, or with a login SASL_PLAINTEXT or SASL_SSL.',
  }),
  kafkaTlsCertFile: setting.text({
    key: 'kafka.tls.cert.file',
    default: '',
    doc: 'PEM file with the certificate chain of the Kafka listeners that speak SSL or SASL_SSL.',
  }),
  kafkaTlsKeyFile: setting.text({
    key: 'kafka.tls.key.file',
    default: '',
    doc: 'PEM file with the private key of the Kafka listeners that speak SSL or SASL_SSL.',
  }),
  kafkaTlsClientCaFile: setting.text({
    key: 'kafka.tls.client.ca.file',
    default: '',
    doc: 'PEM file with the authorities whose client certificates the Kafka listeners accept; with it every client of an SSL listener must present one (mTLS), which names its user. SASL_SSL asks for none.',
  }),
  shutdownTimeoutMs: setting.ms({
    key: 'shutdown.timeout.ms',
    default: 25_000,
    min: 0,
    doc: 'How long a graceful stop waits for open streams before it closes them, and then for the disk (at least 10 s). A client that reads nothing is cut off within 8 s.',
  }),
};
