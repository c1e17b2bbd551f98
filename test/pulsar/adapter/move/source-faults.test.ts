/** The versions and names with which a move is refused. */
import { expect, it } from 'vitest';
import { nameFault, versionFault } from '../../../../src/pulsar/adapter/move/source-faults.js';

it.each(['1.22.0', '2.8.4', '2.10.6', '"2.10.4.3"'])(
  'a source on Pulsar %s is refused, with the way out',
  (version) => {
    expect(versionFault('old', version)).toEqual({
      what: expect.stringContaining('cannot fence producers'),
      remedy: 'upgrade old to Pulsar 3.0 or newer',
    });
  },
);

it.each(['2.11.0', '3.0.7', '4.2.4-SNAPSHOT', '10.1.0', 'unknown', ''])(
  'the version "%s" is not refused',
  (version) => {
    expect(versionFault('old', version)).toBeUndefined();
  },
);

it.each([
  ['t/n/a-partition-x', 0, false],
  ['t/n/a-partition-0-DLQ', 0, false],
  ['t/a-partition-n/a', 2, false],
  ['t/n/a-partition-x', 2, true],
  ['t/n/a-partition-3', 0, true],
])('the destination %s with %i partitions is refused: %s', (name, partitions, isRefused) => {
  expect(nameFault(name, partitions) !== undefined).toBe(isRefused);
});
