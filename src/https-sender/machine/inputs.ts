import { checkInteger, IsthmusError, show } from '../../modules/errors.js';
import type { Slab, StoredLink } from './ports.js';

const TOPIC_NAME = /^[A-Za-z0-9._-]{1,200}$/;

export function checkTopicName(name: string, value: unknown): void {
  if (typeof value !== 'string' || !TOPIC_NAME.test(value) || value === '.' || value === '..') {
    throw refused(name, value, 'it must be 1 to 200 letters, digits, dots, underscores and hyphens, not . or ..');
  }
}

export function checkLink(child: string, record: StoredLink): void {
  if (record.child !== child) throw refused('record.child', record.child, `it must be the link's child ${show(child)}`);
  checkTopicName('child', record.child);
  checkTopicName('topic', record.topic);
  checkTopicName('parent', record.parent);
  checkInteger('attachEpoch', record.attachEpoch);
}

/** Throws if a read has lost or reordered records: the offsets must ascend, and a gap at the start must be reported as `lost`. */
export function checkSlab({ records, nextOffset, lost }: Slab, offset: number): void {
  checkInteger('nextOffset', nextOffset);
  let next = offset;
  if (lost !== undefined) {
    checkInteger('lost.from', lost.from);
    if (lost.from < offset || lost.to < lost.from)
      throw refused('lost', lost, `it must be a range of offsets from ${offset} on`);
    next = lost.to + 1;
  }
  for (const { offset: at } of records) {
    checkInteger('offset', at);
    if (at < next) throw refused('offset', at, `offsets of a slab must ascend, so it must be at least ${next}`);
    next = at + 1;
  }
  if (nextOffset < next) throw refused('nextOffset', nextOffset, `it must be at least ${next}`);
}

export function refused(name: string, value: unknown, rule: string): IsthmusError {
  return new IsthmusError('invalidArgument', `${name} ${show(value)}: ${rule}`);
}
