/**
 * Prepares what all test files share: the program, installed from its package, two clusters of Pulsar 5.0 and one of 4.0. If
 * PULSAR_A and PULSAR_B name running clusters, it starts none. Test files that kill brokers or need other settings start their own.
 * After the last test, the judge of bystanders looks at the shared clusters.
 */
import { writeFileSync } from 'node:fs';
import { type BrokerOptions, OLD_OPTIONS, startNamed } from '../../../scripts/real-brokers/brokers.js';
import { installProgram } from '../../../scripts/real-brokers/replicator.js';
import { judgeBystanders } from './bystanders.js';

const OPTIONS: BrokerOptions = { shortChecks: true, quickTakeOver: true, transactions: true };

export async function setup(): Promise<() => Promise<void>> {
  allowLateTimers();
  const end = await installProgram();
  try {
    if (process.env.PULSAR_A !== undefined && process.env.PULSAR_B !== undefined) return async () => end();
    const brokers = await startNamed(['a', 'b', 'old'], (i) => (i < 2 ? OPTIONS : OLD_OPTIONS));
    for (const { name, serviceUrl, adminUrl } of brokers.all) {
      process.env[`PULSAR_${name.toUpperCase()}`] = `${serviceUrl},${adminUrl}`;
    }
    process.env.PULSAR_OPTIONS = Object.keys(OPTIONS).join();
    return async () => {
      // Vitest only prints an error of this function.
      await judgeBystanders(brokers.all).catch((error: unknown) => {
        console.error(String(error));
        process.exitCode = 1;
      });
      await brokers.stop();
      end();
    };
  } catch (error) {
    end();
    throw error;
  }
}

/**
 * Lets Linux fire the timers of this process and its descendants up to 5 ms late. Each broker and each Java client has a timer that
 * ticks every millisecond, and together these take a large part of a small machine.
 */
function allowLateTimers(): void {
  try {
    writeFileSync('/proc/self/timerslack_ns', '5000000');
  } catch {
    // Other systems only take longer.
  }
}
