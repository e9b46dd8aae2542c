import type { Warning } from '../../base/model/client-warnings.ts';
import { DEDUPLICATION_WINDOW } from '../../base/model/deduplication.ts';
import { PRINCIPAL_SETTING } from '../../base/model/topic-kinds.ts';
import { byteUnits, parseQuantity, timeUnits } from '../../base/model/units.ts';
import type { Admin } from '../api/admin.ts';
import type { ConfigEntry } from '../api/admin-configs.ts';
import type { CreatedTopic, TopicDifference, TopicSpec } from '../api/admin-topics.ts';
import type { Outcome } from '../api/calls.ts';
import { orError, VarveError } from '../errors.ts';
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

/** Whether the call applies a declared setting. */
function keepsMore({ setting, declared, actual = '' }: TopicDifference): boolean {
  if (['deletion.protection', PRINCIPAL_SETTING].includes(setting))
    return meaningOf(declared) === 'true';
  if (setting === 'cleanup.policy')
    return meaningOf(declared) === 'compact' && meaningOf(actual) === 'compact,delete';
  if (!['retention.ms', 'retention.bytes', DEDUPLICATION_WINDOW].includes(setting)) return false;
  const [wanted = 0, present = -1] = [declared, actual].map(quantityOf);
  return present >= 0 && (wanted === -1 || wanted > present);
}

/** The call does not apply this, as compaction deletes the older values of each key. */
function endsExpiry(
  { setting, declared, actual = '' }: TopicDifference,
  entries: readonly ConfigEntry[],
): boolean {
  const expires = entries.some(
    ({ name, value }) => /^retention\.(ms|bytes)$/.test(name) && quantityOf(value) !== -1,
  );
  const deletes = (policy: string): boolean => wordsOf(policy).includes('delete');
  return setting === 'cleanup.policy' && expires && deletes(actual) && !deletes(declared);
}

const pairsOf = (differences: readonly TopicDifference[]): string[] =>
  differences.map(({ setting, declared }) => `${setting}=${declared}`);

/**
 * Compares a topic that exists with its declaration. Services declare their topics at each start,
 * and operators change settings on purpose. So this applies only what keeps more, and tells that and
 * the other differences. Where the topic goes on keeping less, the outcome is an error, unless that
 * is the topic's own setting: an operator's change must not stop a service at its restart.
 */
export async function reconcile(
  { admin, logger }: { readonly admin: Admin; readonly logger: ClientLogger },
  topic: CreatedTopic,
  spec: Omit<TopicSpec, 'name'>,
  { signal, validateOnly }: { readonly signal?: AbortSignal; readonly validateOnly?: boolean },
): Promise<Outcome<CreatedTopic>> {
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
  const entries = found?.entries ?? [];
  const isOwn = ({ setting }: TopicDifference): boolean =>
    entries.some((entry) => entry.name === setting && entry.source === 'topic');
  const lacks = (unmet: readonly TopicDifference[]): Warning =>
    `${name} exists without ${pairsOf(unmet).join(', ')}, and this client could not set it; change the call, or run "varve topic alter ${name} --config ${pairsOf(unmet).join(' --config ')}"`;
  const expiring = differences.filter(
    (each) => endsExpiry(each, entries) && !isOwn(each) && !keepsMore(each),
  );
  if (expiring.length > 0)
    return { ...topic, differences, error: new VarveError('INVALID_CONFIG', lacks(expiring)) };
  const others = differences.filter((each) => !keepsMore(each));
  const wanted = differences.filter(keepsMore);
  if (wanted.length > 0 && !validateOnly) {
    const set = Object.fromEntries(wanted.map(({ setting, declared }) => [setting, declared]));
    const isNeeded = !wanted.every(isOwn);
    const cause = await failureOf(
      admin.alterConfigs([{ name, set }], isNeeded ? { ...(signal && { signal }) } : limits),
    );
    if (cause === undefined) {
      differences = others;
      const changes = wanted.map(
        ({ setting, declared, actual }) => `${setting} from ${actual} to ${declared}`,
      );
      const text: Warning = `${name} exists, and this call has raised ${changes.join(', ')}; to keep less, change the call first`;
      logger.warn({}, text);
    } else if (isNeeded) {
      const { code, message, retriable } = cause;
      const error = new VarveError(code, `${lacks(wanted)}: ${message}`, { cause, retriable });
      return { ...topic, differences, error };
    } else logger.warn({}, lacks(wanted));
  }
  if (others.length > 0) {
    const kept = others.map(
      ({ setting, declared, actual = 'unknown' }) => `${setting} is ${actual}, not ${declared}`,
    );
    const text: Warning = `${name} exists, and keeps what differs from this call: ${kept.join('; ')}; change the call, or run "varve topic alter ${name}"`;
    logger.warn({}, text);
  }
  return { ...topic, ...(differences.length > 0 && { differences }), error: undefined };
}

async function failureOf(call: Promise<Outcome<object>[]>): Promise<VarveError | undefined> {
  const outcomes = await orError(call);
  return VarveError.is(outcomes) ? outcomes : outcomes[0]?.error;
}
