/** The headers that each tick of a repeating schedule gets. */
export const ID_HEADER = 'varve-schedule-id';
export const TICK_HEADER = 'varve-tick-ms';

/**
 * Queues skip a tick with this header once a newer one waits. Its value is the id of the topic, so
 * that it has no effect on a copy in another topic, such as a dead letter.
 */
export const LATEST_HEADER = 'varve-latest-only';
