import { accessSettings } from '../access/access-config.ts';
import { brokerSettings } from '../broker/broker-config.ts';
import { groupSettings } from '../broker/groups/group-config.ts';
import type { AnySettingGroup } from '../config/parse-settings.ts';
import { consoleSettings } from '../console/console-config.ts';
import { controllerSettings } from '../controller/controller-config.ts';
import { gatewaySettings } from '../gateway/gateway-config.ts';
import { grpcSettings } from '../grpc/grpc-config.ts';
import { httpApiSettings } from '../http/http-config.ts';
import { kafkaSettings } from '../kafka/kafka-config.ts';
import { logSettings } from '../log/log-config.ts';
import { topicLogDefaultSettings } from '../log/topic-config.ts';
import { loginSettings } from '../login/login-config.ts';
import { quorumSettings } from '../quorum/quorum-config.ts';
import { tierSettings } from '../tier/tier-config.ts';
import { serverSettings } from './server-config.ts';
import { stateSettings } from './state-config.ts';

/** Every setting of a node, by the module that declares it. */
export const allSettings: { readonly [module: string]: AnySettingGroup } = {
  server: serverSettings,
  state: stateSettings,
  grpc: grpcSettings,
  gateway: gatewaySettings,
  'HTTP API': httpApiSettings,
  kafka: kafkaSettings,
  console: consoleSettings,
  access: accessSettings,
  logins: loginSettings,
  broker: brokerSettings,
  'consumer groups': groupSettings,
  controller: controllerSettings,
  quorum: quorumSettings,
  log: logSettings,
  'tiered storage': tierSettings,
  'topic defaults': topicLogDefaultSettings,
};
