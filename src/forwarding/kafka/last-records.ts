/** Stores and reads the marks of the last records. One call serves all partitions. */

import { checkFunctions } from '../../modules/errors.js';
import type { SpanAnswer, SpanOffer, TopicDestination } from '../core/index.js';
import type { Positions } from './decide/identity.js';
import { lastMarkName, lastMarkOf, lastRecordIn } from './decide/last-marks.js';
import type { LastRecord } from './decide/restore-check.js';
import type { KafkaRecord } from './types.js';
import type { Windows } from './windows.js';

/** A store may delete a window that gets no offers. The loop renews its own windows as often. */
const RENEW_EVERY_MS = 3_600_000;

export class LastRecords {
  /** The latest position of each mark, by its name. */
  readonly #marks = new Map<string, bigint>();
  readonly #unstored = new Set<string>();
  #renewedAtMs = performance.now();
  #question: { readonly names: string[]; readonly found: Promise<Positions> } | undefined;

  get hasUnstored(): boolean {
    return this.#unstored.size > 0;
  }

  /** Returns a destination that notes the last record of each offer which it has stored. */
  watch(destination: TopicDestination<KafkaRecord>): TopicDestination<KafkaRecord> {
    checkFunctions('destination', destination, 'hashOf', 'positionOf', 'layout', 'storeSpans');
    return {
      hashOf: destination.hashOf.bind(destination),
      positionOf: destination.positionOf.bind(destination),
      layout: () => destination.layout(),
      storeSpans: async (segmentId, offers, sources) => {
        const answers = await destination.storeSpans(segmentId, offers, sources);
        if (Array.isArray(answers)) for (const [index, offer] of offers.entries()) this.#take(offer, answers[index]);
        return answers;
      },
    };
  }

  /** The last record that an earlier process, or another member of the group, has stored. */
  async read(source: string, windows: Windows): Promise<LastRecord | undefined> {
    if (this.#question === undefined) {
      const names: string[] = [];
      const found = Promise.resolve().then(() => {
        this.#question = undefined;
        return windows.read(names);
      });
      this.#question = { names, found };
    }
    this.#question.names.push(lastMarkName(source), source);
    return lastRecordIn(await this.#question.found, source);
  }

  async store(windows: Windows): Promise<void> {
    if (performance.now() - this.#renewedAtMs >= RENEW_EVERY_MS) {
      this.#renewedAtMs = performance.now();
      for (const name of this.#marks.keys()) this.#unstored.add(name);
    }
    if (!this.hasUnstored) return;
    const due = new Map([...this.#marks].filter(([name]) => this.#unstored.has(name)));
    await windows.raise(due);
    for (const [name, mark] of due) if (this.#marks.get(name) === mark) this.#unstored.delete(name);
  }

  #take({ source, upTo, records }: SpanOffer<KafkaRecord>, answer: SpanAnswer | undefined): void {
    const last = records.at(-1);
    const mark = last && lastMarkOf(last);
    if (mark === undefined || !hasReached(answer, upTo)) return;
    const name = lastMarkName(source);
    if (mark > (this.#marks.get(name) ?? -1n)) this.#marks.set(name, mark);
    // A record that is stored again follows a restore of the destination, which has taken the mark back too.
    this.#unstored.add(name);
  }
}

/** The loop reports a malformed response, so this must not throw. */
function hasReached(answer: SpanAnswer | undefined, upTo: string): boolean {
  const has = typeof answer === 'object' ? answer?.has : undefined;
  return typeof has === 'string' && /^\d+$/.test(has) && BigInt(has) >= BigInt(upTo);
}
