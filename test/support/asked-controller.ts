import type { ControllerApi } from '../../src/core/controller/api/controller-api.ts';
import type { Controller } from '../../src/core/controller/controller.ts';
import type { QuorumAdmin } from '../../src/core/controller/quorum-admin.ts';
import { localController } from '../../src/server/wiring/forwarding-controller.ts';

/** For a controller alone, of which no member leaves. */
const NO_QUORUM = { hasLeft: () => undefined } as unknown as QuorumAdmin;

/** A controller with its operations as methods. */
export type AskedController = Controller & ControllerApi;

export const asked = (controller: Controller, quorum?: QuorumAdmin): AskedController =>
  Object.assign(controller, localController({ controller, quorum: quorum ?? NO_QUORUM }));
