import { type AnySettingGroup, hintFor } from '../config/parse-settings.ts';
import { type Setting, SettingError } from '../config/setting.ts';
import { type Refusal, refuse } from './refusal.ts';

/**
 * The topic settings that `kafka-reassign-partitions --throttle` uses to limit single replicas. In
 * Varve each node has one rate for all replicas that are not in sync.
 */
const THROTTLED_REPLICAS: ReadonlySet<string> = new Set([
  'leader.replication.throttled.replicas',
  'follower.replication.throttled.replicas',
]);

/** Settings by key, as a request has them. */
export type ConfigTexts = { readonly [key: string]: string };

/** Knows the settings that a topic can have, and checks them in requests. */
export class TopicConfigRules {
  readonly #settings: ReadonlyMap<string, Setting<unknown>>;

  constructor(group: AnySettingGroup) {
    this.#settings = new Map(Object.values(group).map((declared) => [declared.key, declared]));
  }

  checkKey(key: string): Refusal | null {
    if (this.#settings.has(key)) return null;
    if (THROTTLED_REPLICAS.has(key)) {
      const detail = `${key} is no setting of a topic here: moves are slowed by leader.replication.throttled.rate in the settings of brokers (kafka-configs, varve config set); leave --throttle out`;
      return refuse('INVALID_CONFIG', detail);
    }
    const hint = hintFor(key, [...this.#settings.keys()]);
    return refuse('INVALID_CONFIG', `${shownKey(key)}: a topic has no such setting${hint}`);
  }

  /** Like `checkKey`, for a deletion. Kafka's tool deletes its throttle even if none is set. */
  checkDeletedKey(key: string): Refusal | null {
    return THROTTLED_REPLICAS.has(key) ? null : this.checkKey(key);
  }

  /**
   * Returns the settings in the form of `Setting.format`, without units, so that every reader
   * understands them the same way. If a setting is invalid, it returns why.
   */
  normalize(texts: ConfigTexts): ReadonlyMap<string, string> | Refusal {
    const values = new Map<string, string>();
    for (const [key, text] of Object.entries(texts)) {
      const value = this.normalizeOne(key, text);
      if (typeof value !== 'string') return value;
      values.set(key, value);
    }
    return values;
  }

  /** Like `normalize`, for one setting. */
  normalizeOne(key: string, text: string): string | Refusal {
    const declared = this.#settings.get(key);
    if (declared === undefined) return this.checkKey(key)!;
    if (!text.isWellFormed()) return refuse('INVALID_CONFIG', `${key}: the value is not Unicode`);
    try {
      return declared.format(declared.parse(text));
    } catch (error) {
      if (!(error instanceof SettingError)) throw error;
      return refuse('INVALID_CONFIG', error.message);
    }
  }

  /**
   * The items of a list setting. Without `text` these are the items of its default. An error if the
   * setting is no list.
   */
  itemsOf(key: string, text: string | undefined): readonly string[] | Refusal {
    const declared = this.#settings.get(key);
    if (declared === undefined) return this.checkKey(key)!;
    if (declared.type !== 'list') {
      const detail = `${key} is not a list, so nothing can be appended to it or subtracted from it`;
      return refuse('INVALID_CONFIG', detail);
    }
    const items = text ?? declared.format(declared.default);
    return items === '' ? [] : items.split(',');
  }
}

/** The key for an error message. A client may send any key, of any length. */
export const shownKey = (key: string): string =>
  JSON.stringify(key.length > 100 ? `${key.slice(0, 100)}…` : key);
