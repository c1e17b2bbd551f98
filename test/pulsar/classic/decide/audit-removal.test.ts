import { expect, it } from 'vitest';
import { judgeAuditRemoval } from '../../../../src/pulsar/classic/decide/index.js';

it.each([
  ['finding', 'yes', 'no', 'ran', 'finding'],
  ['finding', 'yes', 'no', 'listed', 'finding'],
  ['finding', 'no', 'no', 'unlisted', 'finding'],
  ['finding', 'unknown', 'yes', 'listed', 'finding'],
  ['clean', 'yes', 'no', 'ran', 'remove'],
  ['clean', 'yes', 'no', 'listed', 'remove'],
  ['clean', 'yes', 'no', 'unlisted', 'unlisted'],
  ['clean', 'no', 'no', 'unlisted', 'remove'],
  ['clean', 'yes', 'yes', 'ran', 'otherProcess'],
  ['clean', 'no', 'yes', 'listed', 'otherProcess'],
  ['clean', 'yes', 'unknown', 'listed', 'unknown'],
  ['clean', 'unknown', 'no', 'ran', 'unknown'],
  ['unread', 'yes', 'no', 'ran', 'unknown'],
  ['absent', 'yes', 'no', 'listed', 'otherInstallation'],
  ['absent', 'yes', 'no', 'unlisted', 'otherInstallation'],
  ['absent', 'yes', 'no', 'ran', 'remove'],
  ['absent', 'no', 'yes', 'ran', 'nothingLeft'],
] as const)(
  'an audit with the record %s, subscriptions %s, wanted elsewhere %s and the selection %s is judged as %s',
  (record, hasSubscriptions, isWantedElsewhere, selection, expected) => {
    const removal = judgeAuditRemoval({ record, hasSubscriptions, isWantedElsewhere, selection });
    expect(removal.type === 'keep' ? removal.reason : removal.type).toBe(expected);
  },
);
