import type { Caller } from '../../../base/model/caller.ts';
import type { Controller } from '../controller.ts';
import type { ControllerNode, OperationContext } from './controller-api.ts';

type Deciding = Pick<Controller, 'plan' | 'write' | 'image' | 'committedPosition'>;

/**
 * What an operation of this caller runs with. In a rehearsal it makes its usual decisions, but has
 * nothing with which it could write them.
 */
export function contextOf(node: ControllerNode, caller: Caller): OperationContext {
  if (!caller.isRehearsal) return { ...node, caller };
  const { controller, quorum } = node;
  const deciding: Deciding = {
    plan: (_, decide) => controller.plan(true, decide),
    write: (decide) => controller.write((...args) => ({ ...decide(...args), records: [] })),
    committedPosition: () => controller.committedPosition(),
    get image() {
      return controller.image;
    },
  };
  return { controller: deciding as Controller, quorum: quorum.forRehearsal(), caller };
}
