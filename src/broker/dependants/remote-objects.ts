import type { Tiers } from '../../tier/tiers.ts';
import type { Dependant } from './dependant.ts';

/** The objects that tiered topics have in the bucket. */
export const remoteObjects = (tiers: Tiers): Dependant => ({
  responses: {
    created: 'Objects are named by the id of their topic, so a new topic has none of an old one.',
    deleted: 'The replicas of a deleted topic go on to upload, evict and erase.',
    undeleted: 'The topic keeps its id, and so its objects.',
    beforePurge: 'Objects are the records of the topic, and go with it.',
    purged: 'The metadata remember the topic until the controller has removed its objects.',
    restored: 'A restored topic has a new id, and uploads and evicts while it is filled.',
    partitionsAdded: 'The next tick finds their replicas.',
    retention: 'The manifest follows the log start. Retention does not wait for an upload.',
    erasure: 'The leader rewrites chunks for the markers that it has uploaded.',
    compaction: 'The controller refuses to compact a topic that has records in the bucket.',
    revocation: 'Brokers upload on their own authority, and a cold read is checked like any other.',
    fullDisk: 'Uploads need no space, and a short disk evicts early.',
  },
  follow: () => tiers.follow(),
  stop: () => tiers.stop(),
});
