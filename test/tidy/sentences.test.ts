import { expect, test } from 'vitest';
import { findReadSentences, foreignTexts } from './sentences.ts';
import { filesUnder } from './source-files.ts';

const sources = filesUnder('src', ['.ts', '.tsx']);

test("no code decides by Varve's own sentences", () => {
  const own = sources.filter(({ path }) => !foreignTexts.has(path));
  expect(own.flatMap(findReadSentences)).toEqual([]);
});

test('each exception is still needed', () => {
  const reading = sources.filter((file) => findReadSentences(file).length > 0);
  expect(reading.map(({ path }) => path)).toEqual(expect.arrayContaining([...foreignTexts.keys()]));
});

test.each([
  [1, "error.message.includes('exists')"],
  [1, 'topic.error!.message\n  .replace(A, B)'],
  [1, '/start (it|node)/.test(found.nextStep)'],
  [1, 'CALL.exec(String(error?.message))'],
  [1, "String(detail).split('; ')"],
  // biome-ignore lint/suspicious/noTemplateCurlyInString: the text of a source file
  [1, "`${message}`.replace(HOW, '')"],
  [1, 'const { error, message: text } = found;\ntext.startsWith(subject)'],
  [0, 'detail.slice(0, MAX_TEXT)'],
  [0, 'messages.includes(one)'],
  [0, '// message.includes(x)'],
])('%i sentences are read in %j', (count, text) => {
  expect(findReadSentences({ path: 'src/core/log/a.ts', text })).toHaveLength(count);
});
