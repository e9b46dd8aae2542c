import { gatewaySettings } from '../api/gateway/gateway-config.ts';
import { grpcSettings } from '../api/grpc/grpc-config.ts';
import { httpApiSettings } from '../api/http/http-config.ts';
import { kafkaSettings } from '../api/kafka/kafka-config.ts';
import type { AnySettingGroup } from '../base/config/parse-settings.ts';
import { accessSettings } from '../core/access/access-config.ts';
import { brokerSettings } from '../core/broker/broker-config.ts';
import { groupSettings } from '../core/broker/groups/group-config.ts';
import { controllerSettings } from '../core/controller/controller-config.ts';
import { logSettings } from '../core/log/log-config.ts';
import { topicLogDefaultSettings } from '../core/log/topic-config.ts';
import { loginSettings } from '../core/login/login-config.ts';
import { quorumSettings } from '../core/quorum/quorum-config.ts';
import { tierSettings } from '../features/tiers/tier-config.ts';
import { consoleSettings } from '../tools/console/console-config.ts';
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
