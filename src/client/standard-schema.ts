import type { StandardSchemaIssue } from './api/standard-schema.ts';

/** One line that names each place and what is wrong there. */
export const describeIssues = (issues: readonly StandardSchemaIssue[]): string =>
  issues
    .map(({ message, path = [] }) => {
      const place = path.map((part) => String(typeof part === 'object' ? part.key : part));
      return place.length === 0 ? message : `${place.join('.')}: ${message}`;
    })
    .join('; ');
