import { sizeText, spanText } from '../model/quantities.ts';
import { byteUnits, parseQuantity, timeUnits } from '../model/units.ts';

/**
 * The value of a setting for a plan or a preview. A duration or a size is followed by its meaning,
 * so that a missing unit can be seen. The end of a name tells the unit of a plain number.
 */
export function withUnit(name: string, value: string): string {
  const [units, textOf] = /(\.m|M)s$/.test(name)
    ? [timeUnits, spanText]
    : /(\.b|B)ytes$/.test(name)
      ? [byteUnits, sizeText]
      : [];
  const amount = units && parseQuantity(value, units);
  return amount === undefined || amount <= 0 ? value : `${value} (${textOf!(amount)})`;
}
