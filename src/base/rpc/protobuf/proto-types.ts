import { createRequire } from 'node:module';
import type * as protobuf from 'protobufjs';
import { protoText } from './proto-text.ts';

interface Definition {
  readonly packageName: string;
  readonly text: string;
}

/** A message or an enum at the top level of a file. Only its own last brace begins a line. */
const DEFINITION = /^(?:message|enum) (\w+) \{(?:.*\}$|[\s\S]*?^\})/gm;

/**
 * The messages of the `.proto` files. It parses a message, and those that it refers to, at its
 * first use: a start needs few of them.
 */
class ProtoTypes {
  // protobufjs alone takes 20 ms to load.
  readonly #protobuf = createRequire(import.meta.url)('protobufjs') as typeof protobuf;
  readonly #root = new this.#protobuf.Root();
  readonly #files = new Set<string>();
  /** By name. Two packages may use the same one. */
  readonly #unparsed = new Map<string, Definition[]>();

  find(file: string, packageName: string, name: string): protobuf.Type {
    this.#read(file);
    if (this.#unparsed.has(name)) {
      this.#parse(name);
      this.#root.resolveAll();
    }
    return this.#root.lookupType(`${packageName}.${name}`);
  }

  #read(file: string): void {
    if (this.#files.has(file)) return;
    this.#files.add(file);
    const source = protoText(file).replace(/ *\/\/.*/g, '');
    const packageName = packageOf(source);
    for (const [text, name] of source.matchAll(DEFINITION)) {
      this.#unparsed.set(name!, [...(this.#unparsed.get(name!) ?? []), { packageName, text }]);
    }
    for (const [, imported] of source.matchAll(/^import "(.+)";/gm)) this.#read(imported!);
  }

  #parse(name: string): void {
    const definitions = this.#unparsed.get(name) ?? [];
    this.#unparsed.delete(name);
    for (const { packageName, text } of definitions) {
      this.#protobuf.parse(`syntax = "proto3"; package ${packageName}; ${text}`, this.#root);
      for (const word of text.match(/\b[A-Z]\w*/g)!) this.#parse(word);
    }
  }
}

let types: ProtoTypes | undefined;

export const packageOf = (text: string): string => /^package ([\w.]+);/m.exec(text)![1]!;

/** Finds the messages of a package by name. Nothing is loaded before the first message. */
export function protoTypes(file: string, packageName: string): (name: string) => protobuf.Type {
  const found = new Map<string, protobuf.Type>();
  return (name) => {
    types ??= new ProtoTypes();
    if (!found.has(name)) found.set(name, types.find(file, packageName, name));
    return found.get(name)!;
  };
}
