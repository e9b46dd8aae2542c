/** The table in which the entities of an event store keep their snapshots. */
export const snapshotTableOf = (store: string): string => `${store}.snapshots`;
