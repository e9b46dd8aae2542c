import { isMoving } from '../../../core/metadata/partition-health.ts';
import { type Api, api } from '../api.ts';
import { array, arrayOf, int16, int32, string } from '../fields.ts';
import { errorFields, orRefusal } from '../kafka-errors.ts';
import { INT32 } from '../wire-types.ts';

const request = {
  timeoutMs: int32('0+', { default: 60_000 }),
  topics: array(
    '0+',
    { name: string('0+'), partitionIndexes: arrayOf('0+', INT32) },
    { nullable: '0+', default: null },
  ),
};

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+' }),
  topics: array('0+', {
    name: string('0+'),
    partitions: array('0+', {
      partitionIndex: int32('0+'),
      replicas: arrayOf('0+', INT32),
      addingReplicas: arrayOf('0+', INT32),
      removingReplicas: arrayOf('0+', INT32),
    }),
  }),
};

/** Lists the partitions that are being moved. A null list of topics means all. */
export const listPartitionReassignments: Api = api(
  {
    key: 46,
    name: 'ListPartitionReassignments',
    versions: '0',
    flexible: '0+',
    request,
    response,
  },
  async ({ topics }, { broker }) => {
    const found = orRefusal(() => broker.listMovingTopics());
    if ('error' in found) return { throttleTimeMs: 0, ...errorFields(found), topics: [] };
    const moved = new Map(found.map(({ name, partitions }) => [name, partitions]));
    const asked =
      topics ??
      [...moved].map(([name, partitions]) => ({ name, partitionIndexes: [...partitions.keys()] }));
    const moving = asked.map(({ name, partitionIndexes }) => {
      const known = moved.get(name) ?? [];
      const partitions = partitionIndexes.flatMap((partitionIndex) => {
        const { replicas = [], adding = [], removing = [] } = known[partitionIndex] ?? {};
        if (!isMoving({ adding, removing })) return [];
        const move = { addingReplicas: adding, removingReplicas: removing };
        return [{ partitionIndex, replicas, ...move }];
      });
      return { name, partitions };
    });
    return {
      throttleTimeMs: 0,
      ...errorFields(undefined),
      topics: moving.filter(({ partitions }) => partitions.length > 0),
    };
  },
);
