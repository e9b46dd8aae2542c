import { Errors, type ProtocolError } from '../../../base/model/errors.ts';
import { type Api, api } from '../api.ts';
import { array, bool, int8, int16, int32, string } from '../fields.ts';
import { textOf } from '../kafka-errors.ts';
import { brokerOf, controllerOf } from '../node-endpoints.ts';
import { authorizedOperations, UNKNOWN_OPERATIONS } from '../rights.ts';

const request = {
  includeClusterAuthorizedOperations: bool('0+'),
  endpointType: int8('1+', { default: 1 }),
};

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+', default: null }),
  endpointType: int8('1+', { default: 1 }),
  clusterId: string('0+'),
  controllerId: int32('0+', { default: -1 }),
  brokers: array('0+', {
    brokerId: int32('0+'),
    host: string('0+'),
    port: int32('0+'),
    rack: string('0+', { nullable: '0+', default: null }),
  }),
  clusterAuthorizedOperations: int32('0+', { default: UNKNOWN_OPERATIONS }),
};

const BROKERS = 1;
const CONTROLLERS = 2;

/** Lists the brokers. It does not list controllers, as clients cannot connect to them. */
export const describeCluster: Api = api(
  { key: 60, name: 'DescribeCluster', versions: '0-1', flexible: '0+', request, response },
  async ({ endpointType, includeClusterAuthorizedOperations }, { broker, endpoints }) => {
    const error = errorOf(endpointType);
    return {
      throttleTimeMs: 0,
      errorCode: error.code,
      errorMessage: textOf(error),
      endpointType,
      clusterId: broker.describeCluster().clusterId,
      controllerId: controllerOf({ broker, endpoints }),
      brokers: endpoints()
        .map(brokerOf)
        .map(({ nodeId, ...rest }) => ({ brokerId: nodeId, ...rest })),
      clusterAuthorizedOperations: includeClusterAuthorizedOperations
        ? authorizedOperations(broker, 'cluster')
        : UNKNOWN_OPERATIONS,
    };
  },
);

function errorOf(endpointType: number): ProtocolError {
  if (endpointType === BROKERS) return Errors.NONE;
  return endpointType === CONTROLLERS
    ? Errors.MISMATCHED_ENDPOINT_TYPE
    : Errors.UNSUPPORTED_ENDPOINT_TYPE;
}
