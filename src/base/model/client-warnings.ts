/**
 * A fixed part of each warning that the client can give, including those that nodes send to it. The
 * manual has a row for each. A warning is for work that repeats, waits or is slow, or for what the
 * caller has chosen.
 */
export const WARNING_PHRASES = [
  // Connections
  'cannot be reached at the address that it advertises',
  'another node has answered than the wanted one',
  'the client waits for its own cluster',
  'the client follows the recovered cluster',
  'are full, and it takes no further one',
  'the certificates cannot be reloaded',
  'the password cannot be reloaded',
  'the cluster refuses the password',
  'the client goes on with its old token',
  'unexpected error',
  // Producers
  'each takes a producer id',
  // Readers
  'partitions without a leader are read as soon as they have one',
  'the reader keeps trying',
  'the reader cannot reach a partition leader',
  'a deserializer has not finished',
  'a record cannot be deserialized, and is retried',
  'records were deleted before they were read',
  'the position is beyond the end of the log',
  'the log has lost records that were read',
  'newer records wait until those from before the topic got more partitions are finished',
  // Groups
  'the member has lost its partitions',
  'offsets could not be stored',
  'close has stopped waiting',
  'a record was finished after the member had given its partition back',
  'a rebalance will repeat the records that finish out of order',
  'a record is retried again and again',
  'a handler has run for over a minute',
  'the buffer cannot hold a batch of each partition',
  'another member has this instanceId',
  'the topic was created again',
  'a partition cannot be read on',
  '`run` has failed and begins no more records',
  'the member has failed while no loop could throw the error',
  'this topic is the copy of a store that the group has read',
  // Pipelines
  'a transaction of the pipeline is aborted',
  'a transaction of the pipeline has timed out',
  // Workers
  'a job has failed',
  '`onError` has thrown',
  'a job becomes a dead letter',
  'an erase marker cannot be rejected',
  'a worker has lost jobs',
  'a worker reaches no broker',
  'a worker cannot store a reply',
  // Event stores
  'a subscription is interrupted',
  'a snapshot could not be loaded',
  'a snapshot could not be saved',
  'an entity loads slowly, without snapshots',
  'an entity saves no snapshots',
  'drops unfinished jobs, as `ifFinished` is false',
  // Replays
  'the replay is not whole',
  'will fail once retention has deleted that',
  'the leaders cannot confirm that they still lead',
  // Projections
  'the projection rebuilds its state',
  'the state could not be saved',
  'the last save has failed',
  'the projection is slow, as it copies its state',
  '`save` waits for the `apply` that has called it',
  '`close` still waits for the projection',
  'the projection has failed',
  // Database projections
  'the projection waits for its database',
  'a transaction takes long',
  'the projection goes on from the stored checkpoint',
  'the projection cannot write',
  'the rows are from a topic that this instance does not read',
  'the group of the projection was deleted',
  'the store cannot begin a transaction',
  'a standby cannot load the checkpoint',
  'the database still has no checkpoint',
  'the database has the rows of version',
  'the active instance does not read',
  'the active instance also reads',
  'an instance with another first topic has the rows',
  'all instances stand by while their topic is missing',
  // Admin
  'keeps its filter, which this call omits',
  'keeps the jobs of its other filter',
  'loses its filter, which this call omits',
  'keeps its dead letters in',
  'a history waits to be undeleted',
  'and this client could not set it',
  'exists, and this call has raised',
  'exists, and keeps what differs from this call',
  'in use was restored from a backup of',
  'keys move to other partitions',
  'gets the copied events twice if it subscribes to both',
  'has records that are not dead letters of this queue',
  'the redrive returns erase markers',
  // Admin, from a node
  'createQueue keeps such jobs, and the settings that it omits, only after',
  'already reads a copy of',
  'follows only one copy at a time',
  'gets the copied events as jobs again',
  'begins where `from` says',
  'copies of records of',
  'dead letters may keep its erased events',
  'the cluster purges it as soon as it can',
  'was the dead-letter topic of a queue',
  'are not deleted;',
  'are still deleted;',
] as const;

/**
 * What a node says when `createQueue` has kept something that the call would lose. A service would
 * hear it at each start, so only a caller that asks is told.
 */
export const QUEUE_NOTE_PHRASES = ['goes on reading topic', 'keeps the value of'] as const;

/** A text that has one of the phrases. */
type With<Phrases extends readonly string[]> = `${string}${Phrases[number]}${string}`;

export type Warning = With<typeof WARNING_PHRASES>;
export type QueueNote = With<typeof QUEUE_NOTE_PHRASES>;

export const isQueueNote = (text: string): boolean =>
  QUEUE_NOTE_PHRASES.some((phrase) => text.includes(phrase));
