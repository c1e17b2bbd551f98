/** Shows that the time to read a configuration grows in proportion to its size. */
import { ConfigError, parseConfig } from '../src/pulsar/cli/config/index.js';
import { type Candidate, measure, type Row, rowOf } from './harness.js';

const HEAD = `x-usual: &usual { subscriptions: [billing] }
clusters:
  east: { serviceUrls: pulsar://east:6650, adminUrls: http://east:8080 }
  west: { serviceUrls: pulsar://west:6650, adminUrls: http://west:8080 }
topics:
`;

const FORMS: Readonly<Record<string, (i: number) => string>> = {
  topics: (i) => `  shop/eu/orders-${i}:\n`,
  'topics with a setting each': (i) => `  shop/eu/orders-${i}:\n    subscriptions: [billing]\n`,
  'patterns that share an anchor': (i) => `  shop/eu/orders-${i}-*: *usual\n`,
};

function reading(text: string, isValid = true): Candidate {
  return {
    name: '',
    run(iterations) {
      for (let i = 0; i < iterations; i++) {
        try {
          parseConfig(text, 'isthmus.yaml');
        } catch (error) {
          if (isValid || !(error instanceof ConfigError)) throw error;
        }
      }
      return undefined;
    },
  };
}

async function compared(what: string, against: string, candidates: readonly Candidate[]): Promise<Row> {
  const [own, other] = await measure(candidates, { rounds: 5 });
  return rowOf(what, against, own?.medianNs ?? 0, other?.medianNs ?? 0);
}

export async function configurationRows(): Promise<Row[]> {
  const rows: Row[] = [];
  for (const [name, line] of Object.entries(FORMS)) {
    const of = (length: number) => reading(HEAD + Array.from({ length }, (_, i) => line(i)).join(''));
    rows.push(await compared(`read 10,000 ${name}`, '1,000 of them', [of(10_000), of(1_000)]));
  }
  const log = (lines: number) => reading('{"time":1,"message":"the program has started ..."}\n'.repeat(lines), false);
  return [...rows, await compared('refuse a log of 5 MB', 'one of 50 KB', [log(100_000), log(1_000)])];
}
