import { type Company, STRINGS } from './company.ts';

/** Strings, at times with a serializer whose promises resolve out of order. */
export function drawStrings(company: Company) {
  const { random } = company;
  if (!random.chance(0.3)) return STRINGS;
  const later = async <T>(name: string, result: T): Promise<T> => {
    company.count(`asynchronous ${name}`);
    await company.pause(random.below(10));
    return result;
  };
  const value = {
    serialize: (text: string) => later('encodings', Buffer.from(text)),
    deserialize: (bytes: Uint8Array) => later('decodings', `${Buffer.from(bytes)}`),
  };
  return { ...STRINGS, value };
}
