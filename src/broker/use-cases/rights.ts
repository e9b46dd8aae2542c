import type { Caller } from '../../model/caller.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import type { TopicId } from '../../model/ids.ts';

/** The operations of Kafka's ACLs. */
export type Operation =
  | 'Read'
  | 'Write'
  | 'Create'
  | 'Delete'
  | 'Alter'
  | 'Describe'
  | 'DescribeConfigs'
  | 'AlterConfigs'
  | 'IdempotentWrite';

/** The right to do one operation on one resource. */
export interface Right {
  readonly operation: Operation;
  readonly resource: 'topic' | 'group' | 'cluster';
  /** Empty for the cluster. */
  readonly name: string;
}

/** A right on a topic that a request names by its id. The authorizer is asked with the topic's name. */
export interface RightById {
  readonly operation: Operation;
  readonly topicId: TopicId;
}

/** Decides whether a caller has a right. Every use case passes through it. */
export type Authorizer = (caller: Caller, right: Right) => boolean;

export const allowAll: Authorizer = () => true;

export const onTopic = (operation: Operation, name: string): Right => ({
  operation,
  resource: 'topic',
  name,
});

export const onGroup = (operation: Operation, name: string): Right => ({
  operation,
  resource: 'group',
  name,
});

export const onCluster = (operation: Operation): Right => ({
  operation,
  resource: 'cluster',
  name: '',
});

const errors = {
  topic: Errors.TOPIC_AUTHORIZATION_FAILED,
  group: Errors.GROUP_AUTHORIZATION_FAILED,
  cluster: Errors.CLUSTER_AUTHORIZATION_FAILED,
};

export function denial({ principal }: Caller, { operation, resource, name }: Right): ApiError {
  const what = resource === 'cluster' ? 'the cluster' : `${resource} ${JSON.stringify(name)}`;
  return new ApiError(errors[resource], `${principal} lacks the right ${operation} on ${what}`);
}
