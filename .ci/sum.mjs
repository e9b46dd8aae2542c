// Adds up what the stages of `.ci/run` counted, prints the closing line, and fails if anything did
// or if a stage left no count behind.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** These leave only an exit code, and count as one test each. */
const SAMPLES = ['mutants', 'crash-states', 'drop-syncs', 'full-effort'];

const [folder, ...stages] = process.argv.slice(2);
let passed = 0;
let failed = 0;
let skipped = 0;
// Named once more at the end: whoever sees only that has to know which it was.
const failures = [];

for (const stage of stages) {
  if (!existsSync(join(folder, `${stage}.status`))) {
    console.log(`${stage}: .ci/run has no such stage`);
    failed++;
    continue;
  }
  const read = (ending) => readFileSync(join(folder, `${stage}.${ending}`), 'utf8').trim();
  console.log(read('time'));
  const status = read('status');
  const failedBefore = failed;
  const file = join(folder, `${stage}.json`);
  if (existsSync(file)) {
    const result = JSON.parse(readFileSync(file, 'utf8'));
    // Vitest's JSON reporter has its own names.
    passed += result.numPassedTests ?? result.passed;
    failed += result.numFailedTests ?? result.failed;
    skipped += result.numPendingTests ?? result.skipped ?? 0;
    failures.push(...(result.failures ?? []));
    for (const { name, assertionResults } of result.testResults ?? []) {
      for (const { status, fullName, failureMessages } of assertionResults) {
        if (status === 'failed')
          failures.push(`${name}: ${fullName}\n${failureMessages.join('\n')}`);
      }
    }
  } else if (SAMPLES.includes(stage)) {
    if (status === '0') passed++;
  } else {
    console.log(`${stage}: left no result`);
    failed++;
  }
  // What breaks off, and a file of tests that does not load, has nothing to count.
  if (status !== '0' && failed === failedBefore) {
    console.log(`${stage}: ended with ${status}`);
    failed++;
  }
}

for (const failure of failures) console.log(`failed: ${failure}`);
// What was skipped has been named where it was; the last line stays the same for whoever reads it.
if (skipped > 0) console.log(`${skipped} skipped`);
console.log(`${passed} passed, ${failed} failed`);
process.exitCode = failed === 0 && passed > 0 ? 0 : 1;
