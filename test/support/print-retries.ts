import type { Reporter } from 'vitest/node';

/** Prints each test that was run again, with the errors of its earlier attempts. */
export const printRetries: Reporter = {
  onTestCaseResult(test) {
    if (!test.diagnostic()?.retryCount) return;
    const errors = test.result().errors?.map(({ message }) => message.split('\n')[0]);
    console.log(`RETRIED: ${test.fullName}: ${errors?.join('; ')}`);
  },
};
