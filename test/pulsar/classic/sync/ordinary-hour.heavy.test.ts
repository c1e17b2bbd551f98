/** The guards of a standby stay silent while nothing is wrong. */
import { expect, it } from 'vitest';
import { readEntry, writeEntry } from '../../../world/broker/entries.js';
import { onStage, type Site, wait } from './standby-stage.js';

const EAST = { active: 'east' };
/** A script of the model ends within an hour, and the last checks need a part of that. */
const SECONDS = 3_550;
const RESTART_AT = { isthmus: 900, east: 1_800, west: 2_700 };
/** A broker is down for 20 s, and the figures of the status are current again within this time. */
const RESTART_SECONDS = 90;

function publishBatch({ partitions }: Site, second: number): void {
  const message = (i: number) => ({ key: 'k', payload: `batch ${second} ${i}` });
  const outer = { producerName: 'batches', sequenceId: second, publishedAtMs: Date.now() };
  partitions[second % partitions.length]?.append(
    readEntry(writeEntry(outer, [message(0), message(1), message(2)], false)),
  );
}

/** Acknowledges one message of each batch that is held back. */
function acknowledgeParts({ partitions }: Site, held: readonly string[]): void {
  for (const { ledgers, subscriptions } of partitions)
    for (const { position, payloads } of ledgers.entries)
      if (payloads.length > 1 && held.includes(payloads[0] ?? ''))
        subscriptions.get('billing')?.acknowledge(position, 'app', 0b110n);
}

it.for([true, false])(
  'an hour with batches, delays, retries and restarts raises no warning; retention: %s',
  { timeout: 600_000 },
  (retains) =>
    onStage({ retains, east: { olderVersion: undefined } }, async ({ east, west, run }) => {
      let program = run(EAST);
      /** By payload: the second in which the consumers are done with it. */
      const held = new Map<string, number>();
      const warnings = new Set<string>();
      let repeats = 0;
      for (let second = 0; second < SECONDS; second++) {
        if (second === RESTART_AT.isthmus) program = await program.stop().then(() => run(EAST));
        for (const [site, at] of [[east, RESTART_AT.east] as const, [west, RESTART_AT.west] as const]) {
          if (second === at) site.broker.end('stopped');
          if (second === at + 20) site.broker.start();
        }
        if (east.broker.isUp) {
          publishBatch(east, second);
          if (second % 50 === 0) held.set(`batch ${second} 0`, second + 150);
          if (second % 200 === 0) {
            east.publish(`delayed ${second} `, 1, { deliverAtMs: Date.now() + 300_000 });
            held.set(`delayed ${second} 0`, second + 300);
          }
          if (second % 70 === 0) {
            east.publish(`retry ${second} `, 1, { publishedAtMs: Date.now() - 600_000 });
            held.set(`retry ${second} 0`, second + 90);
          }
          for (const [payload, until] of held) if (until <= second) held.delete(payload);
          east.connect();
          if (second % 3 === 0) east.consume(...held.keys());
          if (second % 50 === 1) acknowledgeParts(east, [...held.keys()]);
        }
        await wait(1);
        const isRestart = [RESTART_AT.east, RESTART_AT.west].some(
          (at) => second >= at && second < at + RESTART_SECONDS,
        );
        const { problems, topics } = program.status();
        const [line] = topics[0]?.subscriptions ?? [];
        for (const { code, cause } of isRestart ? [] : problems) warnings.add(`${code}: ${cause}`);
        if (line?.surplus !== undefined || line?.state === 'stopped') warnings.add(JSON.stringify(line));
        repeats = Math.max(repeats, line?.repeats ?? 0);
      }
      east.consume();
      await wait(30);
      expect([[...warnings], west.open, repeats > 0]).toEqual([[], [], true]);
    }),
);
