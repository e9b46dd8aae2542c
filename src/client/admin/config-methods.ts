import { adminMethods } from '../../base/rpc/api/services.ts';
import type { ConfigEntry as ConfigEntryMessage } from '../../base/rpc/generated/varve/v1/admin.ts';
import type { ConfigEntry, ConfigMethods } from '../api/admin-configs.ts';
import { forceOf, onlyKnown, topicName } from '../options.ts';
import { type AdminCalls, asText, checkedNodeId, topicOutcome } from './admin-calls.ts';

export function configMethods(calls: AdminCalls): ConfigMethods {
  return {
    async describeConfigs(topics, options = {}) {
      calls.check('describeConfigs', options, 'keys');
      const request = { topics: topics.map(topicName), keys: options.keys ?? [] };
      const response = await calls.call(adminMethods.describeConfigs, request, options);
      return response.topics.map((topic) =>
        topicOutcome({ ...topic, entries: topic.entries.map(configEntry) }),
      );
    },

    async describeBrokerConfigs(options = {}) {
      calls.check('describeBrokerConfigs', options);
      const response = await calls.call(adminMethods.describeBrokerConfigs, {}, options);
      return { nodeId: response.nodeId, entries: response.entries.map(configEntry) };
    },

    async alterBrokerConfigs(changes, options = {}) {
      calls.check('alterBrokerConfigs', options, 'validateOnly', 'force');
      onlyKnown('a change of settings', changes, { nodeId: true, set: true, unset: true });
      const { nodeId, set = {}, unset = [] } = changes;
      const request = {
        nodeId: nodeId === undefined ? undefined : checkedNodeId(nodeId),
        set: asText(set),
        unset,
        validateOnly: options.validateOnly ?? false,
        force: forceOf(options),
      };
      await calls.call(adminMethods.alterBrokerConfigs, request, options);
    },

    async alterConfigs(topics, options = {}) {
      calls.check('alterConfigs', options, 'validateOnly', 'force');
      for (const changes of topics)
        onlyKnown('a change of settings', changes, {
          name: true,
          set: true,
          unset: true,
        });
      const request = {
        topics: topics.map(({ name, set = {}, unset = [] }) => ({ name, set: asText(set), unset })),
        validateOnly: options.validateOnly ?? false,
        force: forceOf(options),
      };
      const response = await calls.call(adminMethods.alterConfigs, request, options);
      return response.topics.map(topicOutcome);
    },
  };
}

const sources: { readonly [name in ConfigEntryMessage['source']]: ConfigEntry['source'] } = {
  CONFIG_SOURCE_TOPIC: 'topic',
  CONFIG_SOURCE_NODE: 'node',
  CONFIG_SOURCE_CLUSTER: 'cluster',
  CONFIG_SOURCE_BROKER: 'broker',
  CONFIG_SOURCE_DEFAULT: 'default',
  CONFIG_SOURCE_UNSPECIFIED: 'unknown',
};

const configEntry = (entry: ConfigEntryMessage): ConfigEntry => ({
  ...entry,
  source: sources[entry.source],
});
