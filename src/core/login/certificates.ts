import { X509Certificate } from 'node:crypto';
import { ExpressionError, linearGroups } from '../../base/codec/linear-expression.ts';
import { SettingError } from '../../base/config/setting.ts';
import { kafkaSubjectOf } from './kafka-subject.ts';
import { LoginError, principalFor } from './login.ts';
import { loginSettings, type SubjectFormat } from './login-config.ts';

type Rule = (subject: string) => string | undefined;

const RULE = /\s*(?:DEFAULT|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?))\s*(?:,|$)/sy;

/**
 * Returns the function that gives the principal of a verified certificate, in DER. It throws
 * `LoginError`.
 *
 * @throws SettingError
 */
export function principalMapper(
  rulesText: string,
  format?: SubjectFormat,
): (certificate: Uint8Array) => string {
  const rules = parseRules(rulesText);
  return (certificate) => {
    const subject = subjectOf(certificate, format);
    for (const rule of rules) {
      const name = rule(subject);
      if (name !== undefined) return principalFor(name, 'the certificate');
    }
    throw new LoginError(
      `no rule of ${loginSettings.principalRules.key} matches the subject ${subject.slice(0, 300)}`,
    );
  };
}

/**
 * In the form of RFC 2253. A certificate without a subject, as SPIFFE's are, goes by its first
 * other name.
 */
export function subjectOf(certificate: Uint8Array, format: SubjectFormat = 'openssl'): string {
  const { subject, subjectAltName = '', raw } = new X509Certificate(certificate);
  if (subject && format === 'kafka') return kafkaSubjectOf(raw);
  // Node has one part on each line, escaped as RFC 2253 wants it, but in the opposite order.
  if (subject) return subject.split('\n').reverse().join(',').replaceAll(' + ', '+');
  return /^(?:URI|DNS|email|IP Address):([^,"]+)/.exec(subjectAltName)?.[1] ?? '';
}

function parseRules(text: string): Rule[] {
  const { key } = loginSettings.principalRules;
  const rules: Rule[] = [];
  for (RULE.lastIndex = 0; RULE.lastIndex < text.trimEnd().length || rules.length === 0;) {
    const rest = text.slice(RULE.lastIndex);
    const [whole, expression, replacement, letterCase] = RULE.exec(text) ?? [];
    if (whole === undefined)
      throw new SettingError(
        key,
        `${JSON.stringify(rest)} is not a rule; give DEFAULT, or one such as RULE:^CN=([^,]+).*$/$1/L`,
      );
    try {
      rules.push(
        expression === undefined
          ? (subject) => subject
          : ruleOf(expression, replacement!, letterCase!),
      );
    } catch (error) {
      if (!(error instanceof ExpressionError)) throw error;
      throw new SettingError(
        key,
        `${JSON.stringify(expression)} is not an expression of RE2: ${error.message}`,
      );
    }
  }
  return rules;
}

function ruleOf(expression: string, replacement: string, letterCase: string): Rule {
  const match = linearGroups(expression);
  return (subject) => {
    const groups = match(subject);
    if (groups === undefined) return undefined;
    const name = replacement.replace(
      /\\(.)|\$(\d)/gs,
      (part, escaped, at) => escaped ?? groups[at] ?? part,
    );
    if (letterCase === '') return name;
    return letterCase === 'L' ? name.toLowerCase() : name.toUpperCase();
  };
}
