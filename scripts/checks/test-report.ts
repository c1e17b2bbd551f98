/** Reads a JSON report of vitest. */
import { existsSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import type { JsonTestResults } from 'vitest/node';

export interface TestReport {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  /** One short line for each failure. */
  readonly failures: readonly string[];
}

/** Returns undefined if vitest has written no report. */
export function readTestReport(file: string): TestReport | undefined {
  if (!existsSync(file)) return undefined;
  const report = JSON.parse(readFileSync(file, 'utf8')) as JsonTestResults;
  const failures = report.testResults.flatMap(({ name, status, message, assertionResults }) => {
    const failed = assertionResults.filter((test) => test.status === 'failed');
    if (status === 'failed' && failed.length === 0) return line(name, 'outside of its tests', message);
    return failed.map(({ title, failureMessages }) => line(name, title, failureMessages?.[0]));
  });
  const skipped = report.numPendingTests + report.numTodoTests;
  return { passed: report.numPassedTests, failed: report.numFailedTests, skipped, failures };
}

function line(file: string, title: string, message = ''): string {
  return `${basename(file)}: ${title.slice(0, 60)}: ${message.replace(/\s+/g, ' ').slice(0, 400)}`;
}
