import { LoginError } from './login.ts';

/** A value in DER. */
interface Value {
  readonly tag: number;
  readonly content: Buffer;
  readonly whole: Buffer;
}

/** The only attributes that have a name in RFC 2253. */
const KEYWORDS: ReadonlyMap<string, string> = new Map([
  ['2.5.4.3', 'CN'],
  ['2.5.4.6', 'C'],
  ['2.5.4.7', 'L'],
  ['2.5.4.8', 'ST'],
  ['2.5.4.9', 'STREET'],
  ['2.5.4.10', 'O'],
  ['2.5.4.11', 'OU'],
  ['0.9.2342.19200300.100.1.1', 'UID'],
  ['0.9.2342.19200300.100.1.25', 'DC'],
]);

const Tag = { utf8: 12, printable: 19, teletex: 20, ia5: 22, bmp: 30, version: 0xa0 } as const;

/**
 * The subject of a certificate as Kafka spells it, which is Java's `X500Principal.getName()`. That
 * form needs the encoded values, which Node does not show.
 *
 * @param certificate in DER. Node must have parsed it.
 * @throws LoginError
 */
export function kafkaSubjectOf(certificate: Buffer): string {
  const [signed] = partsOf(valueAt(certificate));
  const fields = partsOf(signed!).filter(({ tag }) => tag !== Tag.version);
  // The serial number, the algorithm, the issuer and the validity come first.
  return partsOf(fields[4]!)
    .map((part) => partsOf(part).map(attributeOf).join('+'))
    .reverse()
    .join(',');
}

function attributeOf(attribute: Value): string {
  const [type, value] = partsOf(attribute) as [Value, Value];
  const id = objectIdOf(type.content);
  const keyword = KEYWORDS.get(id);
  const text = keyword && textOf(value);
  return `${keyword ?? id}=${text === undefined ? `#${value.whole.toString('hex')}` : escaped(text)}`;
}

function textOf({ tag, content }: Value): string | undefined {
  if (tag === Tag.utf8) return content.toString();
  if (tag === Tag.bmp) return Buffer.from(content).swap16().toString('utf16le');
  const isOneByte = tag === Tag.printable || tag === Tag.ia5 || tag === Tag.teletex;
  return isOneByte ? content.toString('latin1') : undefined;
}

const escaped = (text: string): string =>
  text
    .replace(/[,=+<>#;"\\]/g, '\\$&')
    .replaceAll('\0', '\\00')
    .replace(/^ +|(?<! ) +$/g, (blanks) => '\\ '.repeat(blanks.length));

function objectIdOf(bytes: Buffer): string {
  const numbers: bigint[] = [];
  let number = 0n;
  for (const byte of bytes) {
    number = (number << 7n) | BigInt(byte & 0x7f);
    if (byte >= 0x80) continue;
    numbers.push(number);
    number = 0n;
  }
  const [firstTwo = 0n, ...rest] = numbers;
  const first = firstTwo < 80n ? firstTwo / 40n : 2n;
  return [first, firstTwo - first * 40n, ...rest].join('.');
}

function partsOf({ content }: Value): Value[] {
  const parts: Value[] = [];
  for (let at = 0; at < content.length; at += parts.at(-1)!.whole.length)
    parts.push(valueAt(content.subarray(at)));
  return parts;
}

function valueAt(bytes: Buffer): Value {
  const [tag = 0, size = 0] = bytes;
  // OpenSSL also takes the looser BER.
  if (size === 0x80 || size > 0x84 || (tag & 0x1f) === 0x1f)
    throw new LoginError('the certificate is not encoded in DER');
  const start = size < 0x80 ? 2 : 2 + size - 0x80;
  const end = start + (size < 0x80 ? size : bytes.readUIntBE(2, start - 2));
  return { tag, content: bytes.subarray(start, end), whole: bytes.subarray(0, end) };
}
