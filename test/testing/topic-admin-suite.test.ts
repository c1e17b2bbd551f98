/** The in-memory `TopicAdmin` must pass its suite, and implementations with broken look-ups must fail it. */

import { testTopicAdmin } from 'isthmus/testing';
import { describe, expect, it } from 'vitest';
import type { TopicLookUps } from '../../src/supervisor/ports/index.js';
import type { MemoryTopicAdmins } from '../support/memory-topic-admins.js';
import { type Change, inMemory, isNone, verdict } from './topic-admins.js';

describe('in-memory TopicAdmin', () => testTopicAdmin(inMemory, it));

it('the TopicAdmin suite accepts a correct implementation', async () => {
  expect(await verdict()).toBe('accepted');
});

const looking = (lookUps: (good: TopicLookUps, admins: MemoryTopicAdmins) => Partial<TopicLookUps>): Change => {
  return (admin, admins) => ({ lookUps: lookUps(admin.lookUps, admins) });
};

it.each<[string, Change, RegExp]>([
  [
    'adds no attributes',
    () => ({ addAttributes: async () => ({ type: 'done' }) }),
    /after adding attributes, a topic has other/,
  ],
  [
    'that finds no namespace',
    looking(() => ({ namespace: async () => ({ type: 'missing' }) })),
    /an existing namespace is not found/,
  ],
  [
    'that reports a missing topic as a plain one',
    looking(({ partitions }) => ({
      partitions: async (...call) => {
        const told = await partitions(...call);
        return told.type === 'missing' ? { type: 'found', value: 0 } : told;
      },
    })),
    /a missing topic is not reported as missing/,
  ],
  [
    'that reports a missing scalable topic as one without segments',
    looking(({ segments }) => ({
      segments: async (...call) => {
        const told = await segments(...call);
        return told.type === 'missing' ? { type: 'found', value: [] } : told;
      },
    })),
    /a missing scalable topic is not reported as missing/,
  ],
  [
    'whose look-up creates a topic',
    looking(({ partitions }, admins) => ({
      partitions: async (topic, signal) => {
        const told = await partitions(topic, signal);
        if (told.type === 'missing') admins.place('b', topic, { plain: true });
        return told;
      },
    })),
    /a look-up has created a topic, or a missing topic is listed/,
  ],
  [
    'that finds every namespace',
    looking(() => ({ namespace: async () => ({ type: 'found', value: true }) })),
    /a missing namespace is not reported as missing/,
  ],
  [
    'that finds topics of a missing namespace',
    looking(({ partitions }) => ({
      partitions: async (topic, signal) => (isNone(topic) ? { type: 'found', value: 0 } : partitions(topic, signal)),
    })),
    /a topic of a missing namespace is found/,
  ],
  [
    'whose look-up creates a namespace',
    looking(({ segments }, admins) => ({
      segments: async (topic, signal) => {
        admins.addNamespace('b', topic);
        return segments(topic, signal);
      },
    })),
    /a look-up of a topic has created its namespace/,
  ],
  [
    'that lists no topics',
    looking(() => ({ names: async () => ({ type: 'found', value: [] }) })),
    /a plain topic: the list is \[\]/,
  ],
  [
    'that lists full names',
    looking(({ names }) => ({
      names: async (topic, signal) => {
        const told = await names(topic, signal);
        if (told.type !== 'found') return told;
        return { type: 'found', value: told.value.map((name) => `persistent://public/default/${name}`) };
      },
    })),
    /a plain topic: the list is \[persistent:\/\/public\/default\/orders\], not \[orders\]/,
  ],
  [
    'that ignores upper and lower case',
    looking(({ partitions }) => ({
      partitions: (topic, signal) => partitions({ ...topic, name: topic.name.toLowerCase() }, signal),
    })),
    /a topic is found by a similar name/,
  ],
  [
    'that does not find partition topics',
    looking(({ partitions }) => ({
      partitions: async (topic, signal) =>
        topic.name.includes('-partition-') ? { type: 'missing' } : partitions(topic, signal),
    })),
    /a partition topic is not found as a plain topic/,
  ],
  [
    'that finds every partition topic if there is a record',
    looking(({ partitions }) => ({
      partitions: async (topic, signal) => {
        const [base = '', index] = topic.name.split('-partition-');
        const told = await partitions({ ...topic, name: base }, signal);
        return index === undefined || told.type === 'missing'
          ? told
          : partitions({ ...topic, name: base }, signal).then((found) =>
              found.type === 'found' && found.value > 0 ? { type: 'found', value: 0 } : { type: 'missing' },
            );
      },
    })),
    /a missing partition topic is not reported as missing/,
  ],
  [
    'that reports partition topics without a record as a partitioned topic',
    looking(({ partitions, names }) => ({
      partitions: async (topic, signal) => {
        const [told, listed] = [await partitions(topic, signal), await names(topic, signal)];
        const own = listed.type === 'found' ? listed.value.filter((name) => name.startsWith(`${topic.name}-p`)) : [];
        return told.type === 'missing' && own.length > 0 ? { type: 'found', value: own.length } : told;
      },
    })),
    /partitions without a partitioned topic: the count is 2, not missing/,
  ],
  [
    'that finds no segment topics',
    looking(() => ({ segment: async () => ({ type: 'missing' }) })),
    /a created segment is not found/,
  ],
  [
    'that finds every segment topic in the layout',
    looking(({ segments }) => ({
      segment: async (topic, { segmentId }, signal) => {
        const told = await segments(topic, signal);
        if (told.type !== 'found') return told;
        const isListed = told.value.some((segment) => segment.segmentId === segmentId);
        return isListed ? { type: 'found', value: true } : { type: 'missing' };
      },
    })),
    /a segment whose topic was deleted is not reported as missing/,
  ],
  [
    'that reports a segment as missing if another one is',
    looking(({ segments, segment }) => ({
      segment: async (topic, _, signal) => {
        const told = await segments(topic, signal);
        if (told.type !== 'found') return told;
        const all = await Promise.all(told.value.map((one) => segment(topic, one, signal)));
        return all.find(({ type }) => type === 'missing') ?? { type: 'found', value: true };
      },
    })),
    /a segment is missing although only the topic of another one was deleted/,
  ],
  [
    'that omits segments without a topic',
    looking(({ segments, segment }) => ({
      segments: async (topic, signal) => {
        const told = await segments(topic, signal);
        if (told.type !== 'found') return told;
        const there = await Promise.all(told.value.map((one) => segment(topic, one, signal)));
        return { type: 'found', value: told.value.filter((_, i) => there[i]?.type === 'found') };
      },
    })),
    /a segment whose topic was deleted is no longer in the layout/,
  ],
  [
    'that reports an unreachable cluster as a missing topic',
    looking(({ partitions }) => ({
      partitions: async (...call) => {
        const told = await partitions(...call);
        return told.type === 'failed' ? { type: 'missing' } : told;
      },
    })),
    /a look-up on an unreachable cluster returns missing/,
  ],
  [
    'that rejects if the cluster is unreachable',
    looking(({ names }) => ({
      names: async (...call) => {
        const told = await names(...call);
        if (told.type === 'failed') throw new Error(told.reason);
        return told;
      },
    })),
    /a call rejects instead of returning a failure/,
  ],
])('the TopicAdmin suite rejects an implementation %s', async (_, change, rule) => {
  expect(await verdict(change)).toMatch(rule);
});
