/** Tests the command line of the benchmark between real brokers. */
import { expect, it } from 'vitest';
import { readOptions } from '../../../bench/pulsar/options.js';

it('the benchmark runs the parts in whose names a word begins with a text of --only', () => {
  const { loads, hasCrossing, delayRoundTripsMs } = readOptions(['--only', '0 ms', '--only', '160 ms, delays']);
  expect(new Set(loads.map(({ roundTripMs }) => roundTripMs))).toEqual(new Set([0]));
  expect([hasCrossing, delayRoundTripsMs]).toEqual([false, [160]]);
});

it('the benchmark runs all parts by default', () => {
  const { loads, hasCrossing, delayRoundTripsMs } = readOptions([]);
  expect(new Set(loads.map(({ roundTripMs }) => roundTripMs))).toEqual(new Set([0, 80, 160]));
  expect([hasCrossing, delayRoundTripsMs]).toEqual([true, [80, 160]]);
});

it('a catch-up runs alone, with the sizes of its options', () => {
  const { loads, thin, catchUps } = readOptions(['--only', 'move', '--topics', '1280', '--topic-mb', '2']);
  expect([loads, thin]).toEqual([[], undefined]);
  expect(catchUps).toMatchObject([{ kind: 'move', topics: 1_280, topicMb: 2, mbit: 100 }]);
});

it.each([
  ['--topics 0', '--topics 0: must be an integer of 1..10000'],
  ['--only nothing', '--only nothing: expected a part of one of these names'],
  ['--rounds 0', '--rounds 0: must be an integer of 1..10000'],
  ['--mib 1.5', '--mib 1.5: must be an integer of 1..10000'],
  ['--only delays --plot x.svg', '--plot x.svg: --only must select at least one rate'],
  ['--compare missing.js', '--compare missing.js: expected the file cli/index.js of another build'],
])('the benchmark refuses %s, and names the value and the rule', (args, message) => {
  expect(() => readOptions(args.split(' '))).toThrow(message);
});
