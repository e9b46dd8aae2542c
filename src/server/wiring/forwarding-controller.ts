import { withTimeout } from '../../base/env/abortable.ts';
import { type Caller, nodeCaller } from '../../base/model/caller.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import type { NodeId } from '../../base/model/ids.ts';
import { onBehalfOf } from '../../base/rpc/callers.ts';
import type { Method } from '../../base/rpc/method.ts';
import type { ControllerApi, ControllerNode } from '../../core/controller/api/controller-api.ts';
import { Forwarding, type ForwardingDeps } from '../../core/controller/api/forwarding.ts';
import { contextOf } from '../../core/controller/api/rehearsing-node.ts';
import { controllerMethods } from './controller-service.ts';
import { mapOperations } from './operations.ts';

/** The longest time that a response waits until its change has reached this node. */
const READ_BACK_MS = 2_000;

/** Runs all operations on this node. They are refused while it is not the active controller. */
export const localController = (node: ControllerNode): ControllerApi =>
  mapOperations(
    (_, operation) =>
      (...args: readonly unknown[]) =>
        operation.run(contextOf(node, callerIn(args)), ...args),
  );

/**
 * Sends operations to the active controller, wherever it is. `Forwarding` describes what happens
 * when it fails or changes.
 */
export function forwardingController(
  nodeId: NodeId,
  node: ControllerNode,
  deps: ForwardingDeps,
): ControllerApi {
  const forwarding = new Forwarding(nodeId, deps);
  const catchUp = async (): Promise<void> => {
    const { replica } = node.controller;
    if (replica.runtime !== null) return;
    const reach = async (late: AbortSignal) =>
      replica.reached(await api.currentPosition(late), late);
    await withTimeout(READ_BACK_MS, deps.timers, reach, undefined).catch((error: unknown) => {
      // The change is made all the same, and the caller has to learn that.
      if (!(error instanceof ApiError)) throw error;
    });
  };
  const api: ControllerApi = mapOperations(
    (name, operation) =>
      async (...args: readonly unknown[]) => {
        const {
          withoutController,
          waitsForController = false,
          isReadBack = false,
          timeoutMs,
        } = operation;
        const caller = callerIn(args);
        const isEndless = waitsForController && caller !== nodeCaller;
        try {
          const response = await forwarding.ask({
            method: controllerMethods[name] as Method<readonly unknown[], unknown>,
            request: args,
            onBehalfOf: onBehalfOf(caller),
            signal: caller.signal,
            here: () => operation.run(contextOf(node, caller), ...args),
            isRepeatable: operation.isRepeatable(...args),
            attemptMs: operation.attemptMs,
            ...(timeoutMs !== undefined && { timeoutMs }),
            ...(isEndless && { timeoutMs: Number.POSITIVE_INFINITY }),
            ...(withoutController && { timeoutMs: withoutController.afterMs }),
          });
          if (isReadBack) await catchUp();
          return response;
        } catch (error) {
          if (withoutController === undefined || !isWithoutResponse(error)) throw error;
          return withoutController.respond(node);
        }
      },
  );
  return api;
}

/** The last argument is the caller, or the signal of what the node does on its own. */
function callerIn(args: readonly unknown[]): Caller {
  const last = args.at(-1);
  if (last instanceof AbortSignal) return { ...nodeCaller, signal: last };
  return last instanceof Object && 'principal' in last ? (last as Caller) : nodeCaller;
}

const isWithoutResponse = (error: unknown): boolean =>
  error instanceof ApiError &&
  (error.error === Errors.NOT_CONTROLLER || error.error === Errors.REQUEST_TIMED_OUT);
