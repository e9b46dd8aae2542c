import { sizeText, spanText } from '../../base/model/quantities.ts';
import { byteUnits, parseQuantity, timeUnits } from '../../base/model/units.ts';

/** The end of a name tells the unit of a plain number. */
const KINDS = [
  [/(\.m|M)s$/, timeUnits, spanText],
  [/(\.b|B)ytes$|\.buffer\.size$/, byteUnits, sizeText],
  [
    /(\.throttled\.rate|\.bytes\.per\.second|ByteRate)$/,
    byteUnits,
    (bytes: number) => `${sizeText(bytes)} a second`,
  ],
] as const;

/**
 * The value of a setting for a plan or a preview. A duration, a size or a rate of bytes is followed
 * by its meaning, so that a missing unit can be seen.
 */
export function withUnit(name: string, value: string): string {
  const [, units, textOf] = KINDS.find(([end]) => end.test(name)) ?? [];
  const amount = units && parseQuantity(value, units);
  return amount === undefined || amount <= 0 ? value : `${value} (${textOf!(amount)})`;
}
