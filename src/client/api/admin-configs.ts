import type { CallOptions, ForceOption, Outcome, ValidateOption } from './calls.ts';

/** One setting of a topic or a broker. */
export interface ConfigEntry {
  /** The setting's key, such as `retention.ms`. */
  readonly name: string;
  /** The value in effect, as text. */
  readonly value: string;
  /** Where the value comes from. `alterBrokerConfigs` has set those of `node` and `cluster`. */
  readonly source: 'topic' | 'node' | 'cluster' | 'broker' | 'default' | 'unknown';
  /** What the setting does. */
  readonly documentation: string;
  /** The value that counts if this one is unset. Missing for a built-in value. */
  readonly fallback?: string | undefined;
}

/** The settings of one broker. */
export interface BrokerConfigs {
  /** The `node.id` of the node. */
  readonly nodeId: number;
  /** Sorted by name. */
  readonly entries: readonly ConfigEntry[];
}

/** Changes to the settings of one topic. */
export interface ConfigChanges {
  /** The name of the topic. */
  readonly name: string;
  /** New values by key, such as `{ 'retention.ms': 60_000 }`. */
  readonly set?: Readonly<Record<string, string | number | boolean>>;
  /** Settings to put back to the broker's default. */
  readonly unset?: readonly string[];
}

/** The settings of one topic. */
export interface TopicConfigs {
  /** The name of the topic. */
  readonly name: string;
  /** Sorted by name. */
  readonly entries: readonly ConfigEntry[];
}

/** The methods of `Admin` for the settings of topics and brokers. */
export interface ConfigMethods {
  /**
   * The settings of topics, and where each value comes from.
   *
   * @param options `keys` asks for only these settings.
   */
  describeConfigs(
    topics: readonly string[],
    options?: CallOptions & { readonly keys?: readonly string[] },
  ): Promise<Outcome<TopicConfigs>[]>;

  /** The settings of the broker that answers: the first bootstrap broker, if it is reachable. */
  describeBrokerConfigs(options?: CallOptions): Promise<BrokerConfigs>;

  /**
   * Changes settings of all brokers, or of one, while they run. The cluster keeps the values, and
   * they override those that the brokers are started with. A default that keeps fewer records of
   * a topic that has some needs `force`, and so does the end of `access.mode=enforce`.
   */
  alterBrokerConfigs(
    changes: Omit<ConfigChanges, 'name'> & { readonly nodeId?: number | undefined },
    options?: CallOptions & ValidateOption & ForceOption,
  ): Promise<void>;

  /**
   * Changes the settings that are named and leaves the others alone. If a topic has records, a
   * change that keeps fewer of them needs `force`, and `deletion.protection` forbids it.
   */
  alterConfigs(
    topics: readonly ConfigChanges[],
    options?: CallOptions & ValidateOption & ForceOption,
  ): Promise<Outcome<{ readonly name: string }>[]>;
}
