import { endOf } from '../../src/core/replication/divergence.ts';
import { epochLog } from '../support/epoch-log.ts';

// A log of the election model is a string with the leader epoch of each record, and perhaps a marker:
// "113", "11m3". Deleted records stay before a slash, "11/3", where only the model's checks see them.

/** With the deleted ones. */
export const recordsOf = (log) => log.split('m')[0].replace('/', '');
export const logStartOf = (log) => Math.max(0, log.indexOf('/'));
export const newestEpoch = (log = '') => Number(log.at(-1)) || 0;
export const withRecord = (log, epoch) => `${log.split('m')[0]}${epoch}`;
export const withMarker = (log, epoch) => `${log.split('m')[0]}m${epoch}`;
export const epochLogOf = (log) => epochLog(recordsOf(log).slice(logStartOf(log)), logStartOf(log));

export const markedEndOf = (log) => ({
  ...endOf(epochLogOf(log)),
  markerEpoch: log.includes('m') ? newestEpoch(log) : undefined,
});

/** The removed record leaves its marker. */
export function withoutLast(log, hasMarkers) {
  const rest = log.split('m')[0].slice(0, -1);
  return hasMarkers ? withMarker(rest, recordsOf(log).at(-1)) : rest;
}

/** A deletion of all records leaves the marker of the last. */
export function deletedBefore(log, start, hasMarkers) {
  const whole = log.replace('/', '');
  const rest = whole.slice(start) || (hasMarkers ? `m${newestEpoch(log)}` : '');
  return `${whole.slice(0, start)}/${rest}`;
}

/** An empty log that begins where this one does. */
export const startedOver = (log) => log.slice(0, log.indexOf('/') + 1);
