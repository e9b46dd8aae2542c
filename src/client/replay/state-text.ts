import { types } from 'node:util';
import { stepTo } from '../differences.ts';
import { VarveError } from '../errors.ts';

/**
 * A state as JSON. What JSON cannot express stands as `{"$varve": TYPE, "value": …}`. A state of
 * plain data has no such tags, and its text is that of `JSON.stringify`. Objects are numbered in
 * the order in which they begin, and the tag `Same` refers to an earlier one.
 */
const TAG = '$varve';
const MAX_DEPTH = 4_000;
const CHUNK_LENGTH = 64 * 1024;
/** Half of what a Map can hold. */
const NUMBERS_PER_MAP = 2 ** 23;

const typedArrays = {
  Uint8Array,
  Uint8ClampedArray,
  Uint16Array,
  Uint32Array,
  BigUint64Array,
  Int8Array,
  Int16Array,
  Int32Array,
  BigInt64Array,
  Float32Array,
  Float64Array,
} as const;

/** An object, array, Map or Set that is being written. */
interface Frame {
  readonly container: object;
  readonly kind: 'object' | 'array' | 'entries';
  readonly items: Iterator<unknown>;
  readonly closing: string;
  index: number;
  /** The item that is being written: for an object its key, and for entries the pair. */
  item: unknown;
}

/** Writes a state piece by piece, so that a large one need not block the event loop. Pure. */
export class StateWriter {
  /** The text needs `revive`. */
  hasTags = false;
  readonly #frames: Frame[] = [];
  readonly #numbers: Map<object, number>[] = [new Map()];
  readonly #refusesRepeats: boolean;
  #count = 0;
  #text = '';

  /** @param options with `refusesRepeats`, an object in two places is refused */
  constructor({ refusesRepeats = false }: { readonly refusesRepeats?: boolean } = {}) {
    this.#refusesRepeats = refusesRepeats;
  }

  /** @throws VarveError for a part that would not be loaded as it is */
  *chunks(state: unknown): Generator<string> {
    this.#write(state);
    for (let frame = this.#frames.at(-1); frame !== undefined; frame = this.#frames.at(-1)) {
      this.#step(frame);
      if (this.#text.length < CHUNK_LENGTH) continue;
      yield this.#text;
      this.#text = '';
    }
    yield this.#text;
  }

  #step(frame: Frame): void {
    const { done, value: item } = frame.items.next();
    if (done) {
      this.#text += frame.closing;
      this.#frames.pop();
      return;
    }
    frame.item = item;
    if (++frame.index > 0) this.#text += ',';
    if (frame.kind === 'object') this.#text += `${JSON.stringify(item)}:`;
    if (
      frame.kind === 'object' &&
      Object.getOwnPropertyDescriptor(frame.container, item as string)?.get
    )
      throw this.#refusal('is a getter, and would be loaded as a fixed value');
    this.#write(frame.kind === 'object' ? Reflect.get(frame.container, item as string) : item);
  }

  #write(value: unknown): void {
    switch (typeof value) {
      case 'number':
        if (Number.isFinite(value) && !Object.is(value, -0)) this.#text += value;
        else this.#tag('Number', value === 0 ? '-0' : `${value}`);
        break;
      case 'string':
      case 'boolean':
        this.#text += JSON.stringify(value);
        break;
      case 'bigint':
        this.#tag('BigInt', `${value}`);
        break;
      case 'object':
        if (value === null) this.#text += 'null';
        else if (!this.#writeRepeat(value)) this.#writeObject(value);
        break;
      default:
        if (value !== undefined) throw this.#refusal(`is a ${typeof value}`);
        this.#tag('undefined', null);
    }
  }

  /** False if the object is new. Then it gets its number. */
  #writeRepeat(value: object): boolean {
    for (const numbers of this.#numbers) {
      const number = numbers.get(value);
      if (number === undefined) continue;
      if (this.#frames.some(({ container }) => container === value))
        throw this.#refusal('contains itself');
      if (this.#refusesRepeats)
        throw this.#refusal('is also in another place, and would be loaded as a copy');
      this.#tag('Same', number);
      return true;
    }
    if (this.#numbers[0]!.size === NUMBERS_PER_MAP) this.#numbers.unshift(new Map());
    // Nothing can refer to a pair that a Map's iterator has just made.
    if (this.#frames.at(-1)?.kind !== 'entries') this.#numbers[0]!.set(value, this.#count);
    this.#count++;
    return false;
  }

  #writeObject(value: object): void {
    const prototype: unknown = Object.getPrototypeOf(value);
    // By name: a test runner may make the objects of an application in another realm.
    const name = prototype === null ? '' : Object(prototype).constructor?.name;
    if (dateNames.has(name) && types.isDate(value)) {
      this.#tag('Date', Date.prototype.toJSON.call(value));
    } else if (
      ArrayBuffer.isView(value) &&
      (name === 'Buffer' || Object.hasOwn(typedArrays, name))
    ) {
      this.#tag(
        name,
        Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('base64'),
      );
    } else {
      this.#writeContainer(value, name);
    }
  }

  #writeContainer(value: object, name: string): void {
    const type = Array.isArray(value)
      ? 'Array'
      : Object.prototype.toString.call(value).slice(8, -1);
    if (opaque.has(type)) throw this.#refusal(`is a ${type}, whose content cannot be saved`);
    const loadedAs = ['Array', 'Map', 'Set', 'RegExp', 'ArrayBuffer'].includes(type)
      ? type
      : 'Object';
    if (name !== loadedAs && name !== '') {
      throw this.#refusal(`is of class ${name}, and would be loaded as a plain ${loadedAs}`);
    }
    if (type === 'Array') this.#open(value, 'array', (value as unknown[]).values());
    else if (type === 'Map')
      this.#open(value, 'entries', (value as Map<unknown, unknown>).entries(), type);
    else if (type === 'Set') this.#open(value, 'array', (value as Set<unknown>).values(), type);
    else if (type === 'RegExp')
      this.#tag(type, [(value as RegExp).source, (value as RegExp).flags]);
    else if (type === 'ArrayBuffer')
      this.#tag(type, Buffer.from(value as ArrayBuffer).toString('base64'));
    else {
      // A key of the application must not pass for a tag.
      const tag = name === '' ? 'Dictionary' : Object.hasOwn(value, TAG) ? 'Object' : undefined;
      this.#open(value, 'object', Object.keys(value).values(), tag);
    }
  }

  #open(container: object, kind: Frame['kind'], items: Iterator<unknown>, tag?: string): void {
    if (this.#frames.length === MAX_DEPTH) throw this.#tooDeep();
    const [opening, closing] = kind === 'object' ? '{}' : '[]';
    this.hasTags ||= tag !== undefined;
    this.#text += tag === undefined ? opening : `{"${TAG}":"${tag}","value":${opening}`;
    this.#frames.push({
      container,
      kind,
      items,
      closing: tag === undefined ? closing! : `${closing}}`,
      index: -1,
      item: undefined,
    });
  }

  #tag(type: string, value: unknown): void {
    this.hasTags = true;
    this.#text += JSON.stringify({ [TAG]: type, value });
  }

  #tooDeep(): VarveError {
    this.#frames.length = 3;
    return this.#refusal(`has more than ${MAX_DEPTH} levels`);
  }

  #refusal(why: string): VarveError {
    return new VarveError(
      'SERIALIZATION_FAILED',
      `the state cannot be saved: ${placeOf(this.#frames)} ${why}`,
    );
  }
}

/** Fake timers put a class of their own in the place of `Date`. */
const dateNames: ReadonlySet<string> = new Set(['Date', 'ClockDate']);

const opaque: ReadonlySet<string> = new Set([
  'WeakMap',
  'WeakSet',
  'WeakRef',
  'Promise',
  'DataView',
]);

/** The path of a value in the state, such as `state.totals.get("ann")[2]`. */
function placeOf(frames: readonly Frame[]): string {
  const steps = frames.map(({ kind, item, index }, at) => {
    if (frames[at - 1]?.kind === 'entries') return '';
    if (kind === 'object') return stepTo(`${item}`);
    const key: unknown = kind === 'entries' ? (item as unknown[])[0] : undefined;
    return typeof key === 'string' || typeof key === 'number'
      ? `.get(${JSON.stringify(key)})`
      : `[${index}]`;
  });
  return `state${steps.join('')}`;
}

/**
 * Turns the tags in parsed JSON into what they stand for. Changes `json` in place.
 *
 * @param objects those that have begun so far, by their numbers
 */
export function revive(json: unknown, objects: unknown[] = []): unknown {
  if (typeof json !== 'object' || json === null) return json;
  const type: unknown = Reflect.get(json, TAG);
  const value = type === undefined ? json : Reflect.get(json, 'value');
  if (type === 'Same') return objects[value];
  const number = objects.push(undefined) - 1;
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at++) value[at] = revive(value[at], objects);
  } else if (typeof value === 'object' && value !== null) {
    for (const key of Object.keys(value)) value[key] = revive(value[key], objects);
  }
  objects[number] = type === undefined ? value : untagged(`${type}`, value as never);
  return typeof objects[number] === 'object' ? objects[number] : objects.pop();
}

function untagged(type: string, value: never): unknown {
  const bytes = (): ArrayBuffer => new Uint8Array(Buffer.from(value, 'base64')).buffer;
  switch (type) {
    case 'undefined':
      return undefined;
    case 'Number':
      return Number(value);
    case 'BigInt':
      return BigInt(value);
    case 'Date':
      return new Date(value ?? Number.NaN);
    case 'RegExp':
      return new RegExp(value[0], value[1]);
    case 'Map':
      return new Map(value);
    case 'Set':
      return new Set(value);
    case 'Object':
      return value;
    case 'Dictionary':
      return Object.setPrototypeOf(value, null);
    case 'Buffer':
      return Buffer.from(bytes());
    case 'ArrayBuffer':
      return bytes();
    default:
      if (!Object.hasOwn(typedArrays, type)) throw new TypeError(`it has the unknown type ${type}`);
      return new typedArrays[type as keyof typeof typedArrays](bytes());
  }
}
