import { type GivenSettings, parseSettings } from '../base/config/parse-settings.ts';
import { SettingError } from '../base/config/setting.ts';
import { nodeCaller } from '../base/model/caller.ts';
import { type Problem, problem } from '../base/model/problems.ts';
import { accessSettings, isModeNamed, unnamedModeAdvice } from '../core/access/access-config.ts';
import {
  differencesOf,
  type FileValues,
  fileValuesOf,
  ownsSettings,
  takenValue,
} from '../core/controller/settings/node-files.ts';
import { loginSettings } from '../core/login/login-config.ts';
import type { MetadataImage } from '../core/metadata/image.ts';
import { consoleSettings } from '../tools/console/console-config.ts';
import type { MetadataNode } from './metadata-node.ts';

const { key: MODE } = accessSettings.mode;
const NEEDED_FOR_TOKENS =
  'a new cluster with OIDC logins must name it: enforce, or audit or off if everybody with a token may do everything';

/** This node's part in the settings that belong to the cluster: topic defaults and the mode. */
export class ClusterSettings {
  readonly own: FileValues;
  readonly hasTokens: boolean;
  readonly #hasAccessFile: boolean;
  readonly #nodeId: number;

  constructor(nodeId: number, settings: GivenSettings) {
    this.#nodeId = nodeId;
    this.own = fileValuesOf(settings);
    const { jwksUrl, issuersFile } = parseSettings(loginSettings, settings);
    const { oidcIssuer } = parseSettings({ oidcIssuer: consoleSettings.oidcIssuer }, settings);
    this.hasTokens = [jwksUrl, issuersFile, oidcIssuer].some((each) => each !== '');
    this.#hasAccessFile = parseSettings(accessSettings, settings).file !== '';
  }

  /**
   * Offers this node's values to the cluster. The node opens no log and serves nobody before.
   *
   * @throws SettingError
   */
  async offer(metadata: MetadataNode, whyNotEnforce: string | undefined): Promise<void> {
    const { controller, replica, closing: signal } = metadata;
    const { image } = replica;
    if (!ownsSettings(image)) return;
    const offered = new Map(this.own);
    // Only a new cluster has no clients that a default could lock out.
    if (image.brokers.size === 0 && !offered.has(MODE) && !isModeNamed(image)) {
      if (this.#hasAccessFile) {
        if (whyNotEnforce !== undefined) throw new SettingError(MODE, whyNotEnforce);
        offered.set(MODE, 'enforce');
      } else if (this.hasTokens) throw new SettingError(MODE, NEEDED_FOR_TOKENS);
    }
    const settings = [...offered].map(([key, value]) => ({ key, value }));
    if (settings.every(({ key, value }) => takenValue(image, key) === value)) return;
    await controller.offerSettings({ nodeId: this.#nodeId, settings }, { ...nodeCaller, signal });
    await replica.reached(await controller.currentPosition(signal), signal);
  }

  *problems(image: MetadataImage): Iterable<Problem> {
    const unnamed = this.own.has(MODE) ? undefined : unnamedModeAdvice(image, this.hasTokens);
    if (unnamed !== undefined)
      yield problem('access-mode-missing', {
        ...unnamed,
        cause: `${unnamed.cause} at node ${this.#nodeId}`,
        nodeIds: [this.#nodeId],
      });
    const differences = differencesOf(image, this.own);
    if (differences.length > 0)
      yield problem('settings-differ', {
        cause: `the cluster does not follow the settings of node ${this.#nodeId}: ${differences.join(', ')}`,
        nextStep:
          'change the cluster with "varve config set", or correct the settings and restart the node',
        nodeIds: [this.#nodeId],
      });
  }
}
