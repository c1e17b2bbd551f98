import { expect, it } from 'vitest';
import type { EntrySource } from '../../../src/supervisor/ports/index.js';
import { withCapabilities } from '../../../src/supervisor/runtime/source.js';

const CAPABILITIES = ['claims', 'limits'] as const;

it.each([
  ['claim', ['claims']],
  ['discardRules', ['limits']],
  ['startAtEnd', []],
])('a source whose only optional member is %s has the capabilities %j', (member, expected) => {
  const source = withCapabilities({ [member]: async () => undefined } as unknown as EntrySource);
  expect(CAPABILITIES.filter((name) => source[name] !== undefined)).toEqual(expected);
});

it('a source without optional members lets its topic sleep, and shares no cursor writes', async () => {
  const { idleness } = withCapabilities({} as EntrySource);
  expect(await idleness.waitsAfter(0, undefined)).toBe(true);
  expect(await idleness.renewSubscription(0)).toBe(true);
  expect(idleness.hasBacklogRoom(0)).toBe(false);
});

it('a host can implement its source as a class, and replace a method later', async () => {
  class Port {
    readonly #backlogs = [3, 4];
    async backlog(segmentId: number) {
      return this.#backlogs[segmentId];
    }
  }
  const port = new Port();
  const source = withCapabilities(port as unknown as EntrySource);
  expect(await source.backlog(1)).toBe(4);
  port.backlog = async () => 0;
  expect(await source.backlog(1)).toBe(0);
});

it('a host can add optional members later', async () => {
  const port = {};
  const source = withCapabilities(port as EntrySource);
  const methods = ['claim', 'holds', 'deletedUpTo', 'discardRules', 'hasOnlyMarkers', 'whileIdle', 'waitsAfter'];
  Object.assign(port, Object.fromEntries(methods.map((name) => [name, async () => false])), { notes: {} });
  const { notes, markers, idleness } = source;
  expect(CAPABILITIES.filter((name) => source[name] === undefined)).toEqual([]);
  expect([notes, markers.hasOnlyMarkers, idleness.whileIdle]).not.toContain(undefined);
  expect(await idleness.waitsAfter(0, undefined)).toBe(false);
  expect(await source.history.holds(0, { position: { ledgerId: 0n, entryId: 0n } })).toBe(false);
});
