import type { GivenSettings } from '../config/parse-settings.ts';
import {
  differencesOf,
  type FileValues,
  fileValuesOf,
  ownsSettings,
  takenValue,
} from '../controller/settings/node-files.ts';
import type { MetadataImage } from '../metadata/image.ts';
import { nodeCaller } from '../model/caller.ts';
import { type Problem, problem } from '../model/problems.ts';
import type { MetadataNode } from './metadata-node.ts';

/** This node's part in the settings that belong to the cluster: topic defaults and the mode. */
export class ClusterSettings {
  readonly named: FileValues;
  readonly #nodeId: number;

  constructor(nodeId: number, settings: GivenSettings) {
    this.#nodeId = nodeId;
    this.named = fileValuesOf(settings);
  }

  /** Offers this node's values to the cluster. The node opens no log and serves nobody before. */
  async offer({ controller, replica, closing: signal }: MetadataNode): Promise<void> {
    const { image } = replica;
    const settings = [...this.named].map(([key, value]) => ({ key, value }));
    const isTaken = settings.every(({ key, value }) => takenValue(image, key) === value);
    if (isTaken || !ownsSettings(image)) return;
    await controller.offerSettings({ nodeId: this.#nodeId, settings }, { ...nodeCaller, signal });
    await replica.reached(await controller.currentPosition(signal), signal);
  }

  *problems(image: MetadataImage): Iterable<Problem> {
    const differences = differencesOf(image, this.named);
    if (differences.length > 0)
      yield problem('settings-differ', {
        cause: `the cluster does not follow the settings of node ${this.#nodeId}: ${differences.join(', ')}`,
        nextStep:
          'change the cluster with "varve config set", or correct the settings and restart the node',
        nodeIds: [this.#nodeId],
      });
  }
}
