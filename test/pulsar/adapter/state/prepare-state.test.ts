import { expect, it } from 'vitest';
import { type StateAdmin, tryToPrepare } from '../../../../src/pulsar/adapter/state/prepare.js';

const topic = 'persistent://public/isthmus/state';

async function prepareDespite(type: 'unavailable' | 'unauthorized') {
  const created: string[] = [];
  const admin = {
    namespacePolicy: async () => ({ type: 'ok', value: undefined }),
    setNamespacePolicy: async () => ({ type, reason: 'no' }),
    persistentTopics: async () => ({ type: 'ok', value: [] }),
    createPersistent: async (name: string) => ({ type: 'ok', value: void created.push(name) }),
  } as unknown as StateAdmin;
  return { ...(await tryToPrepare(admin, { topic })), created };
}

it('creates no state topic while a busy broker has not set the compaction', async () => {
  expect(await prepareDespite('unavailable')).toMatchObject({
    unanswered: 'compaction threshold of public/isthmus: no',
    created: [],
  });
});

it('goes on without the right to set the compaction, and names the problem', async () => {
  expect(await prepareDespite('unauthorized')).toMatchObject({
    unanswered: undefined,
    problems: ['compaction threshold of public/isthmus: unauthorized, no'],
    created: [topic],
  });
});
