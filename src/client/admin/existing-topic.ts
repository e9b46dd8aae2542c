import { byteUnits, parseQuantity, timeUnits } from '../../config/units.ts';
import type { Warning } from '../../model/client-warnings.ts';
import type { Admin } from '../api/admin.ts';
import type { CreatedTopic, TopicDifference, TopicSpec } from '../api/admin-topics.ts';
import type { ClientLogger } from '../warnings.ts';
import { asText } from './admin-calls.ts';
import { BRIEFLY, orNothing } from './briefly.ts';

const quantityOf = (text: string): number | undefined =>
  parseQuantity(text, timeUnits) ?? parseQuantity(text, byteUnits);

/** Equal for texts that mean the same, such as `1s` and `1000`. */
const meaningOf = (text: string): string =>
  `${quantityOf(text) ?? (text !== '' && Number.isFinite(+text) ? +text : wordsOf(text))}`;

const wordsOf = (text: string): string[] =>
  text
    .toLowerCase()
    .split(/\s*,\s*/)
    .sort();

function keepsMore({ setting, declared, actual = '' }: TopicDifference): boolean {
  if (setting === 'deletion.protection') return meaningOf(declared) === 'true';
  if (setting !== 'retention.ms' && setting !== 'retention.bytes') return false;
  const [wanted = 0, present = -1] = [declared, actual].map(quantityOf);
  return present >= 0 && (wanted === -1 || wanted > present);
}

/**
 * Compares a topic that exists with its declaration. Services declare their topics at each start,
 * and operators change settings on purpose. So this applies only what keeps more, tells the other
 * differences, and does not fail for lack of a right.
 */
export async function reconcile(
  { admin, logger }: { readonly admin: Admin; readonly logger: ClientLogger },
  topic: CreatedTopic,
  spec: Omit<TopicSpec, 'name'>,
  { signal, validateOnly }: { readonly signal?: AbortSignal; readonly validateOnly?: boolean },
): Promise<CreatedTopic> {
  const { name } = topic;
  const limits = { ...BRIEFLY, ...(signal && { signal }) };
  let differences: TopicDifference[] = [];
  for (const setting of ['partitionCount', 'replicationFactor'] as const) {
    const declared = spec[setting] ?? 0;
    if (declared > 0 && declared !== topic[setting])
      differences.push({ setting, declared: `${declared}`, actual: `${topic[setting]}` });
  }
  const configs = Object.entries(asText(spec.configs ?? {}));
  const [found] =
    (configs.length > 0 && (await orNothing(admin.describeConfigs([name], limits)))) || [];
  if (found !== undefined && found.error === undefined) {
    for (const [setting, declared] of configs) {
      const actual = found.entries.find((entry) => entry.name === setting)?.value;
      if (actual === undefined || meaningOf(actual) !== meaningOf(declared))
        differences.push({ setting, declared, actual });
    }
  }
  const others = differences.filter((each) => !keepsMore(each));
  const wanted = differences.filter(keepsMore);
  if (wanted.length > 0 && !validateOnly) {
    const set = Object.fromEntries(wanted.map(({ setting, declared }) => [setting, declared]));
    const [changed] = (await orNothing(admin.alterConfigs([{ name, set }], limits))) ?? [];
    if (changed !== undefined && changed.error === undefined) differences = others;
    else {
      const pairs = Object.entries(set).map((pair) => pair.join('='));
      const text: Warning = `${name} exists without ${pairs.join(', ')}, and this client could not set it; run "varve topic alter ${name} --config ${pairs.join(' --config ')}"`;
      logger.warn({}, text);
    }
  }
  if (others.length > 0) {
    const kept = others.map(
      ({ setting, declared, actual = 'unknown' }) => `${setting} is ${actual}, not ${declared}`,
    );
    const text: Warning = `${name} exists, and keeps what differs from this call: ${kept.join('; ')}; change the call, or run "varve topic alter ${name}"`;
    logger.warn({}, text);
  }
  return differences.length === 0 ? topic : { ...topic, differences };
}
