import { type AnySettingGroup, hintFor } from '../../../base/config/parse-settings.ts';
import { InvalidValueError, type Setting, SettingError } from '../../../base/config/setting.ts';
import { type Refusal, refuse, withFacts } from '../../../base/model/refusal.ts';

/** As in Kafka. */
const MAX_VALUE_LENGTH = 32_767;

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
    const hint = hintFor(key, [...this.#settings.keys()]);
    return unknownSetting('topic', key, hint);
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
    if (text.length > MAX_VALUE_LENGTH) {
      const detail = `${key}: a value has at most ${MAX_VALUE_LENGTH} characters, not ${text.length}`;
      return refuse('INVALID_CONFIG', detail);
    }
    try {
      return declared.format(declared.parse(text));
    } catch (error) {
      if (!(error instanceof SettingError)) throw error;
      const refusal = refuse('INVALID_CONFIG', error.message);
      return error instanceof InvalidValueError
        ? withFacts(refusal, 'invalid-setting', key, shortened(text), error.remedy)
        : refusal;
    }
  }

  /**
   * The items of a list setting. Without `text` these are the items of its default. An error if the
   * setting is not a list.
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

/** For an error message. A client may send any key or value, of any length. */
export const shortened = (text: string): string =>
  (text.length > 100 ? `${text.slice(0, 100)}…` : text).toWellFormed();

export const shownKey = (key: string): string => JSON.stringify(shortened(key));

export function unknownSetting(owner: 'topic' | 'group', key: string, hint: string): Refusal {
  const refusal = refuse(
    'INVALID_CONFIG',
    `${shownKey(key)}: a ${owner} has no such setting${hint}`,
  );
  return withFacts(refusal, 'unknown-setting', owner, shortened(key), hint);
}
