import { createRequire } from 'node:module';
import type { Cron } from 'croner';

const MAX_LENGTH = 256;
/** Without colons: the library would take such a text for a date. */
const EXPRESSION = /^[\w*?,/#+@ -]+$/;
const ZONE = /^[A-Za-z][\w/+-]{0,63}$/;

let Library: typeof Cron | undefined;

/**
 * The first time after `afterMs` that a cron expression matches, or else why there is none. It
 * follows Vixie cron at a change of summer time: a job with fixed times runs once, and one with a
 * wildcard or a step keeps its pace.
 *
 * @param timeZone empty for UTC
 */
export function nextCronTime(cron: string, timeZone: string, afterMs: number): number | string {
  if (/[^\S ]/.test(cron))
    return 'cron has a tab or other white space; separate its fields with spaces';
  if (cron.length > MAX_LENGTH || !EXPRESSION.test(cron))
    return `cron ${JSON.stringify(cron.slice(0, MAX_LENGTH))} is not an expression of up to ${MAX_LENGTH} characters, such as "30 2 * * *"`;
  if (timeZone !== '' && !isKnown(timeZone))
    return `this broker knows no time zone ${JSON.stringify(timeZone.slice(0, 64))}; give an IANA name such as Europe/Berlin, or update the broker's Node.js`;
  // Loaded at the first use, as most processes never need it.
  Library ??= (createRequire(import.meta.url)('croner') as { Cron: typeof Cron }).Cron;
  try {
    const next = new Library(cron, {
      // The library keeps a formatter for each spelling of a zone.
      ...(timeZone === '' ? { utcOffset: 0 } : { timezone: timeZone.toLowerCase() }),
      mode: '5-or-6-parts',
      fixedTimeRule: 'no-wildcard',
      sloppyRanges: true,
    }).nextRun(new Date(afterMs));
    return next?.getTime() ?? `cron "${cron}" matches no date; check its day and its month`;
  } catch (error) {
    const reason = (error as Error).message.replace(/^\w+: |\.$/g, '');
    return `cron "${cron}" is not valid (${reason}); give minute, hour, day, month and weekday, such as "30 2 * * *"`;
  }
}

const knownZones = new Set<string>();

function isKnown(timeZone: string): boolean {
  if (!ZONE.test(timeZone)) return false;
  const name = timeZone.toLowerCase();
  try {
    if (!knownZones.has(name)) Intl.DateTimeFormat('en', { timeZone });
  } catch {
    return false;
  }
  knownZones.add(name);
  return true;
}
