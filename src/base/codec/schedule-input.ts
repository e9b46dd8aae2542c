/** Recognizes times and rules that are valid, but were written for another scheduler. */

/** As seconds, these are the years 2001 to 2286. As milliseconds they lie in early 1970. */
const MIN_SECONDS = 1e9;
const MAX_SECONDS = 1e10;

/** What ICU makes of these abbreviations. People often mean another zone, or daylight saving. */
const MISREAD_ZONES: ReadonlyMap<string, string> = new Map([
  ['ACT', 'Australia/Darwin'],
  ['ART', 'Africa/Cairo'],
  ['AST', 'America/Anchorage'],
  ['BST', 'Asia/Dhaka'],
  ['CST', 'America/Chicago'],
  ['ECT', 'Europe/Paris'],
  ['EST', 'UTC-5 without daylight saving time'],
  ['IST', 'Asia/Kolkata'],
  ['MST', 'UTC-7 without daylight saving time'],
  ['NST', 'Pacific/Auckland'],
  ['SST', 'Pacific/Guadalcanal'],
]);

interface CronRule {
  readonly cron: string;
  readonly timeZone: string;
}

const fieldsOf = (cron: string): string[] => cron.trim().split(/\s+/, 8);

/** Why a time is refused, if it is in Unix seconds. A test's fake clock may really be in 1970. */
export function secondsMistake(
  name: string,
  at: number,
  nowMs: number = MAX_SECONDS,
): string | undefined {
  if (!(at >= MIN_SECONDS && at < MAX_SECONDS && nowMs >= MAX_SECONDS)) return undefined;
  return `${name} is ${at}, which is in 1970 and looks like Unix seconds; give milliseconds: ${Math.round(at * 1000)}`;
}

/** Why a new rule is refused: it would not run when its author expects. */
export function ruleMistake({ cron, timeZone }: CronRule): string | undefined {
  const fields = fieldsOf(cron);
  // EventBridge needs a `?` as its day or weekday. Here those fields are the hour and the month.
  if (fields.length === 6 && (fields[2] === '?' || fields[4] === '?'))
    return `cron ${JSON.stringify(cron.slice(0, 256))} looks like EventBridge's, which ends with the year, but six fields begin with the second here; give five fields, and weekdays by name, such as "30 2 * * MON"`;
  if (fields.at(-3) === '?' && /(^|[,-])\d/.test(fields.at(-1)!))
    return `in cron ${JSON.stringify(cron.slice(0, 256))} weekday 1 is Monday, but Quartz and EventBridge count from Sunday; give weekdays by name, such as MON`;
  const [, sign, hours] = /^Etc\/GMT([+-])([1-9]\d?)$/i.exec(timeZone) ?? [];
  const meaning = sign
    ? `UTC${sign === '+' ? '-' : '+'}${hours}`
    : MISREAD_ZONES.get(timeZone.toUpperCase());
  return (
    meaning &&
    `the time zone ${timeZone} means ${meaning}; give the IANA name of a place, such as Europe/London`
  );
}
