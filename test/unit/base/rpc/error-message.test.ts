import { describe, expect, test } from 'vitest';
import { CorruptError } from '../../../../src/base/codec/reader.ts';
import { ApiError, Errors } from '../../../../src/base/model/errors.ts';
import {
  errorOfRpcStatus,
  fromErrorMessage,
  isOutcome,
  refusalOf,
  rpcStatusOf,
  rpcStatusOfError,
  toErrorMessage,
} from '../../../../src/base/rpc/error-message.ts';
import { RpcCode, RpcError } from '../../../../src/base/rpc/transport.ts';

describe('an error inside an answer', () => {
  test('carries the error and what exactly was wrong', () => {
    expect(toErrorMessage(Errors.INVALID_PARTITIONS, '0 partitions')).toEqual({
      code: 37,
      name: 'INVALID_PARTITIONS',
      retriable: false,
      message: '0 partitions',
    });
    expect(toErrorMessage(Errors.INVALID_PARTITIONS).message).toBe(
      Errors.INVALID_PARTITIONS.message,
    );
  });

  test('comes back as the same error, for every error', () => {
    for (const error of Object.values(Errors)) {
      const back = fromErrorMessage(toErrorMessage(error, 'detail'));
      expect(back.error).toBe(error);
      expect(back.message).toBe('detail');
    }
  });

  test('of a newer peer keeps its code, name and advice', () => {
    const message = { code: 12_345, name: 'BRAND_NEW', retriable: true, message: 'try later' };
    const { error } = fromErrorMessage(message);
    expect(error).toMatchObject({ code: 12_345, name: 'BRAND_NEW', retriable: true });
    expect(toErrorMessage(error, 'try later')).toEqual(message);
  });
});

describe('the status of a call', () => {
  test('of an error is its gRPC code, with the code of the error', () => {
    expect(rpcStatusOfError(Errors.NOT_CONTROLLER, 'ask 3')).toEqual({
      code: RpcCode.UNAVAILABLE,
      message: 'ask 3',
      errorCode: 41,
    });
  });

  test('is made from an outcome that a handler throws', () => {
    const error = new ApiError(Errors.TOPIC_ALREADY_EXISTS, 'orders');
    expect(rpcStatusOf(error)).toEqual({
      code: RpcCode.ALREADY_EXISTS,
      message: 'orders',
      errorCode: 36,
    });
  });

  test('passes on the outcome of another peer', () => {
    const status = { code: RpcCode.NOT_FOUND, message: 'orders', errorCode: 3 } as const;
    expect(rpcStatusOf(new RpcError(status))).toEqual(status);
  });

  test.each([
    new Error('secret'),
    new CorruptError('a batch on the disk'),
    new RpcError({ code: RpcCode.UNAVAILABLE, message: 'connect ECONNREFUSED 10.1.2.3:9093' }),
    'text',
    undefined,
  ])('of a surprise says nothing about it: %s', (error) => {
    expect(isOutcome(error)).toBe(false);
    expect(rpcStatusOf(error)).toEqual({
      code: RpcCode.INTERNAL,
      message: Errors.UNKNOWN_SERVER_ERROR.message,
      errorCode: -1,
    });
  });

  test('leads back to the error', () => {
    for (const error of Object.values(Errors))
      expect(errorOfRpcStatus(rpcStatusOfError(error))).toBe(error);
  });

  test.each([
    [RpcCode.UNAVAILABLE, Errors.NETWORK_EXCEPTION],
    [RpcCode.CANCELLED, Errors.NETWORK_EXCEPTION],
    [RpcCode.DEADLINE_EXCEEDED, Errors.REQUEST_TIMED_OUT],
    [RpcCode.RESOURCE_EXHAUSTED, Errors.REQUEST_TOO_LARGE],
    [RpcCode.UNIMPLEMENTED, Errors.UNSUPPORTED_VERSION],
    [RpcCode.DATA_LOSS, Errors.UNKNOWN_SERVER_ERROR],
  ])('%i that nobody gave an error leads to the nearest one', (code, error) => {
    expect(errorOfRpcStatus({ code, message: '' })).toBe(error);
  });
});

test('an overload is UNAVAILABLE only for the callers of RecordService', () => {
  const codeOf = (path: string, error) => refusalOf(path, rpcStatusOfError(error)).code;
  const send = '/varve.records.v1.RecordService/Send';
  expect(codeOf(send, Errors.BROKER_OVERLOADED)).toBe(RpcCode.UNAVAILABLE);
  expect(codeOf(send, Errors.REQUEST_TOO_LARGE)).toBe(RpcCode.RESOURCE_EXHAUSTED);
  expect(codeOf('/varve.v1.AdminService/ListTopics', Errors.BROKER_OVERLOADED)).toBe(
    RpcCode.RESOURCE_EXHAUSTED,
  );
});
