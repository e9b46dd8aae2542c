import { Errors, type ProtocolError } from '../../../base/model/errors.ts';
import type { TopicPartition } from '../../../base/model/ids.ts';
import type { LogDirectory } from '../../log/log-directory.ts';

/** A data directory of this broker. */
export interface LogDirDescription {
  readonly path: string;
  readonly error: ProtocolError;
  /** Empty if the directory is out of service. */
  readonly partitions: readonly PartitionSize[];
  /** The size of the disk, or -1 if it is not known. */
  readonly totalBytes: number;
  readonly freeBytes: number;
}

export interface PartitionSize extends TopicPartition {
  /** The size of all segments, with bytes that are not flushed yet, and without indexes. */
  readonly sizeInBytes: number;
}

/** Describes the one data directory of this broker. */
export async function describeLogDirs(logs: LogDirectory): Promise<LogDirDescription[]> {
  const { path, failure } = logs;
  if (failure !== null) {
    const unknown = { totalBytes: -1, freeBytes: -1 };
    return [{ path, error: Errors.KAFKA_STORAGE_ERROR, partitions: [], ...unknown }];
  }
  const space = await logs.space();
  const partitions = logs
    .liveLogs()
    .map(({ topicPartition, sizeInBytes }) => ({ ...topicPartition, sizeInBytes }));
  const totalBytes = orUnknown(space.totalBytes);
  return [
    { path, error: Errors.NONE, partitions, totalBytes, freeBytes: orUnknown(space.freeBytes) },
  ];
}

const orUnknown = (bytes: number): number => (Number.isFinite(bytes) ? bytes : -1);
