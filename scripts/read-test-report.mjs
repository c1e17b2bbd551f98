/**
 * Reads a JSON report of vitest for `.ci/run`. Prints the numbers of passed, failed and skipped tests. Writes one short line for
 * each failure to the error stream, because often only the end of a long log is kept.
 */
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';

const report = JSON.parse(readFileSync(process.argv[2], 'utf8'));
console.log(report.numPassedTests, report.numFailedTests, report.numPendingTests + report.numTodoTests);

for (const { name, status, message, assertionResults } of report.testResults) {
  const failed = assertionResults.filter((test) => test.status === 'failed');
  for (const { title, failureMessages } of failed) note(name, title, failureMessages[0]);
  if (status === 'failed' && failed.length === 0) note(name, 'outside of its tests', message);
}

function note(file, title, message = '') {
  console.error(`${basename(file)}: ${title.slice(0, 60)}: ${message.replace(/\s+/g, ' ').slice(0, 400)}`);
}
