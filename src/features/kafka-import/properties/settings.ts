import { BackupError } from '../../backup/errors.ts';
import type { PropertiesDeps } from './files.ts';
import type { Property } from './parse-properties.ts';

export interface Setting {
  /** The key and its line, for messages. */
  readonly name: string;
  readonly value: string;
}

/**
 * The settings of a file. Messages quote no value and no unknown key: one backslash too many or too
 * few makes a password a part of either.
 */
export class Settings {
  readonly #properties: ReadonlyMap<string, Property>;
  readonly #deps: PropertiesDeps;

  constructor(properties: ReadonlyMap<string, Property>, deps: PropertiesDeps) {
    this.#properties = properties;
    this.#deps = deps;
  }

  /** The first of these keys that has a value, trimmed as Kafka's clients trim it. */
  get(...keys: string[]): Setting | undefined {
    const key = keys.find((each) => this.#text(each) !== '');
    if (key === undefined) return undefined;
    const name = `${key} (line ${this.#properties.get(key)!.line})`;
    const value = this.#text(key).replace(
      /\$\{([^${}:]+):([^${}]*)\}/g,
      (whole, provider: string, variable: string) =>
        this.#provide(name, provider, variable) ?? whole,
    );
    return { name, value };
  }

  isEmpty(key: string): boolean {
    return this.#properties.has(key) && this.#text(key) === '';
  }

  #text(key: string): string {
    return this.#properties.get(key)?.value.trim() ?? '';
  }

  #provide(name: string, provider: string, variable: string): string | undefined {
    const providers = this.#text('config.providers').split(',');
    if (!providers.some((each) => each.trim() === provider)) {
      this.#deps.warn(
        `${name} has a placeholder whose provider is not in config.providers, so it is taken literally; write the value itself`,
      );
      return undefined;
    }
    if (!this.#text(`config.providers.${provider}.class`).endsWith('.EnvVarConfigProvider')) {
      throw new BackupError(
        `${name} uses one of config.providers that Varve cannot run; write the value itself, or use EnvVarConfigProvider`,
      );
    }
    const value = this.#deps.variables[variable];
    if (typeof value === 'string') return value;
    throw new BackupError(`${name} refers to an environment variable that is not set; set it`);
  }
}
