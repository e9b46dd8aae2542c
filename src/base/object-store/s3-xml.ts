const ENTITIES: Readonly<Record<string, string>> = {
  amp: '&',
  lt: '<',
  gt: '>',
  quot: '"',
  apos: "'",
};

/** The text of the first XML element of this name. */
export const field = (xml: string, name: string): string | undefined =>
  new RegExp(`<${name}>([^<]*)<`)
    .exec(xml)?.[1]
    ?.replace(/&(?:#(x?[\da-f]+)|(\w+));/gi, (all, code: string | undefined, word: string) =>
      code === undefined ? (ENTITIES[word] ?? all) : String.fromCodePoint(Number(`0${code}`)),
    );

/** The contents of all elements of this name, in linear time. They must not contain each other. */
export const elements = (xml: string, name: string): string[] =>
  xml
    .split(`<${name}>`)
    .slice(1)
    .map((rest) => rest.split(`</${name}>`, 1)[0]!);
