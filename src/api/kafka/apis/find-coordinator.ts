import { ApiError, Errors } from '../../../base/model/errors.ts';
import { type Api, api } from '../api.ts';
import { array, arrayOf, int8, int16, int32, string } from '../fields.ts';
import { codeOf, outcomeOf, textOf } from '../kafka-errors.ts';
import type { RequestContext } from '../request-context.ts';
import { STRING } from '../wire-types.ts';

const GROUP = 0;
const TRANSACTION = 1;

const request = {
  key: string('0-3'),
  keyType: int8('1+'),
  coordinatorKeys: arrayOf('4+', STRING),
};

const response = {
  throttleTimeMs: int32('1+'),
  errorCode: int16('0-3'),
  errorMessage: string('1-3', { nullable: '1-3' }),
  nodeId: int32('0-3'),
  host: string('0-3'),
  port: int32('0-3'),
  coordinators: array('4+', {
    key: string('4+'),
    nodeId: int32('4+'),
    host: string('4+'),
    port: int32('4+'),
    errorCode: int16('4+'),
    errorMessage: string('4+', { nullable: '4+' }),
  }),
};

const nobody = { key: '', nodeId: -1, host: '', port: -1, errorCode: 0, errorMessage: null };

async function coordinatorOf(key: string, keyType: number, context: RequestContext) {
  const { broker, endpoints } = context;
  try {
    if (keyType !== GROUP && keyType !== TRANSACTION) {
      const detail = `there are no coordinators of key type ${keyType}; that of groups is ${GROUP}, and that of transactions ${TRANSACTION}`;
      throw new ApiError(Errors.INVALID_REQUEST, detail);
    }
    const leader = await (keyType === GROUP
      ? broker.findCoordinator(key)
      : broker.findTransactionCoordinator(key));
    const endpoint = endpoints().find(({ nodeId }) => nodeId === leader);
    if (endpoint === undefined) {
      const detail = `node ${leader} coordinates the ${keyType === GROUP ? 'group' : 'transactional id'}, but has no listener of this name`;
      throw new ApiError(Errors.COORDINATOR_NOT_AVAILABLE, detail);
    }
    const { nodeId, host, port } = endpoint;
    return { key, nodeId, host, port, errorCode: Errors.NONE.code, errorMessage: null };
  } catch (thrown) {
    const { error, detail } = outcomeOf(thrown);
    return { ...nobody, key, errorCode: codeOf(error), errorMessage: textOf(error, detail) };
  }
}

/** Says which brokers coordinate groups and transactional ids. */
export const findCoordinator: Api = api(
  { key: 10, name: 'FindCoordinator', versions: '0-5', flexible: '3+', request, response },
  async ({ key, keyType, coordinatorKeys }, context) => {
    const { key: _, ...only } =
      context.version < 4 ? await coordinatorOf(key, keyType, context) : nobody;
    const coordinators = [];
    for (const each of coordinatorKeys) {
      coordinators.push(await coordinatorOf(each, keyType, context));
    }
    return { throttleTimeMs: 0, ...only, coordinators };
  },
);
