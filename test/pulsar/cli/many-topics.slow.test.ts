/** Patterns, `--all`, dry runs and the question before data is destroyed. */
import { describe, expect, it } from 'vitest';
import { storeOf } from '../../../src/pulsar/adapter/cluster/index.js';
import type { PulsarAdmin, StateTopic } from '../../../src/pulsar/adapter/index.js';
import { parseCall } from '../../../src/pulsar/cli/arguments.js';
import { narrowed } from '../../../src/pulsar/cli/commands/check/check-narrowed.js';
import { answerOperators, type CommandNotice } from '../../../src/pulsar/cli/operator-requests.js';
import { readStatus } from '../../../src/pulsar/cli/processes.js';
import { statusDocument } from '../../../src/pulsar/cli/status/index.js';
import { ModelBroker } from '../adapter/model-broker.js';
import {
  adminOf,
  brokers,
  called,
  clustersOf,
  configOf,
  connect,
  joined,
  topicsOf,
  useClusters,
} from './commands/operating.js';
import { replicator, segment, statusView } from './status/view.js';

useClusters();

const [ORDERS, RETURNS, VISITS] = ['shop/eu/orders', 'shop/eu/returns', 'web/eu/visits'] as const;
const TOPICS: readonly string[] = [ORDERS, RETURNS, VISITS];
const CURSOR = { session: 1, drained: false, skipped: [], checkpoints: new Map() };

/** Stores a cursor for each topic from a to b, as a process that has ended leaves it. */
async function stored(topics: readonly string[] = TOPICS): Promise<StateTopic> {
  const state = connect('one').get('b') as StateTopic;
  await Promise.all(topics.map((topic) => state.cursors(storeOf(topic, 'a', 'b')).write(new Map([[0, CURSOR]]))));
  return state;
}

async function pausedIn(state: StateTopic): Promise<readonly string[]> {
  const names = await state.storeNames();
  const sizes = await Promise.all(names.map(async (name) => (await state.paused(name)).size));
  return names.flatMap(({ topic }, i) => (sizes[i] === 0 ? [] : topic)).sort();
}

const call = (line: string, settings?: Parameters<typeof called>[2]) => called(topicsOf(1), line, settings);

/** The source has a backlog of 700 entries for each topic. */
function source() {
  const subscribed = new Set(TOPICS);
  const [a, b] = topicsOf(1);
  const backlog = { type: 'QUEUE', backlogs: new Map([[0, 700]]), consumers: 0, uncovered: [], unavailable: [] };
  const plain = (topic: string) => topic.replace('topic://', '');
  const own: Partial<PulsarAdmin> = {
    subscriptions: async (topic) => ({
      type: 'ok',
      value: new Map(subscribed.has(plain(topic)) ? [['isthmus.b', backlog]] : []),
    }),
    deleteSubscription: async (topic, name) => {
      if (name === 'isthmus.b') subscribed.delete(plain(topic));
      return { type: 'ok', value: undefined };
    },
    scalableTopics: async (namespace) => ({
      type: 'ok',
      value: TOPICS.filter((topic) => topic.startsWith(namespace)).map((topic) => `topic://${topic}`),
    }),
  };
  return { subscribed, admins: [Object.assign(adminOf(a), own), adminOf(b)] as [PulsarAdmin, PulsarAdmin] };
}

describe('patterns', () => {
  it('a command acts on the topics that match, and ends with one summary', async () => {
    const state = await stored();
    expect(await call('pause shop/*/* --dry-run')).toMatchObject({ code: 0 });
    expect(await pausedIn(state)).toEqual([]);
    expect(await call('pause shop/*/*')).toEqual({
      code: 0,
      said: [`${ORDERS}, a -> b: paused`, `${RETURNS}, a -> b: paused`, '2 topics: 2 done'],
    });
    expect(await pausedIn(state)).toEqual([ORDERS, RETURNS]);
    const { said } = await call('resume --all');
    expect(said).toContain(`${VISITS}, a -> b: was not paused`);
    expect(said.at(-1)).toBe('3 topics: 2 done, 1 with nothing to do');
    expect(await pausedIn(state)).toEqual([]);
  });

  it('one command pauses 1,000 topics', async () => {
    const state = await stored(Array.from({ length: 1_000 }, (_, i) => `shop/eu/t${i}`));
    expect((await call('pause --all')).said.at(-1)).toBe('1,000 topics: 1,000 done');
    expect(await pausedIn(state)).toHaveLength(1_000);
  }, 120_000);

  it('a topic that fails does not stop the others, and is named last, in the text and in the JSON', async () => {
    await stored();
    const { admins } = source();
    const { scalableLayout } = admins[0];
    admins[0].scalableLayout = async (topic) =>
      topic === ORDERS ? { type: 'unavailable', reason: 'busy\nok' } : scalableLayout(topic);
    const { code, said } = await call('pause --all 0', { admins });
    expect([code, ...said.slice(-2)]).toEqual([
      1,
      `${ORDERS}: the segments on a cannot be read: busy\\nok`,
      '3 topics: 2 done, 1 failed',
    ]);
    const json = await call('resume shop/eu/* 0 --json', { admins });
    expect(JSON.parse(json.said.at(-1) ?? '')).toEqual({
      command: 'resume',
      isDryRun: false,
      leftOut: [],
      items: [
        { topic: ORDERS, outcome: 'failed', failure: expect.stringContaining('busy'), results: [], lines: [] },
        {
          topic: RETURNS,
          outcome: 'done',
          results: [{ from: 'a', to: 'b', segmentId: 0, isChanged: true }],
          lines: [`${RETURNS}, a -> b: resumed segment 0`],
        },
      ],
    });
  });

  it('a star stands for itself in the name of a known topic, and with --encoded', async () => {
    const state = await stored([ORDERS, 'shop/eu/o*']);
    expect(await call('pause shop/eu/%2A --encoded')).toMatchObject({ code: 1 });
    await call('pause shop/eu/o*');
    expect(await pausedIn(state)).toEqual(['shop/eu/o*']);
  });

  const none = 'no process replicates it, and no records of it exist';
  it.each([
    ['orders', `public/default/orders: ${none}. Did you mean ${ORDERS}?`],
    ['Shop/EU/Orders', `Shop/EU/Orders: ${none}. Did you mean ${ORDERS}?`],
    [`persistent://${ORDERS}-partition-3`, `${ORDERS}-partition-3: ${none}. Did you mean ${ORDERS}?`],
    ['shop/eu/invoices', `shop/eu/invoices: ${none}`],
    [`${ORDERS} --to a`, `${ORDERS}: no process replicates it to a, and no records of it exist`],
    ['--all --from b', 'no topic is replicated from b'],
    [
      '*',
      `no topic that matches public/default/* is replicated. Names have the form of ${ORDERS}, and * matches no slash`,
    ],
  ])('isthmus pause %s changes nothing, and says: %s', async (words, message) => {
    const state = await stored();
    expect(await call(`pause ${words}`)).toEqual({ code: 1, said: [message] });
    expect(await pausedIn(state)).toEqual([]);
  });
});

describe('what destroys data', () => {
  const config = configOf([VISITS]);
  const wouldEnd = (topic: string) =>
    `${topic}, a -> b: would remove the subscriptions and cursors; 700 entries of the backlog would not be replicated`;
  const preview = [
    wouldEnd(ORDERS),
    wouldEnd(RETURNS),
    `${VISITS}: the configuration still selects it. Remove it there first`,
    'dry run of 3 topics: 2 to do, 1 with nothing to do; 1,400 entries not replicated',
  ];

  it('--dry-run shows the count, and changes nothing', async () => {
    const state = await stored();
    const { admins, subscribed } = source();
    const settings = { admins, config, confirm: () => expect.unreachable() };
    expect(await call('end --all --dry-run', settings)).toEqual({ code: 0, said: preview });
    expect((await call(`reset ${ORDERS} --from latest --dry-run`, settings)).said).toEqual([
      `${ORDERS}, a -> b: would start again after its last entry; 700 entries of the backlog would not be replicated`,
    ]);
    expect([subscribed.size, (await state.storeNames()).length]).toEqual([3, 3]);
  });

  it.each([false, true])(
    'on a terminal, the command shows the count and asks once. The answer is %s',
    async (answer) => {
      await stored();
      const { admins, subscribed } = source();
      const asked: number[] = [];
      const confirm = async () => {
        asked.push(subscribed.size);
        return answer;
      };
      const { code, said } = await call('end --all', { admins, config, confirm });
      expect(said.slice(0, 4)).toEqual(preview);
      expect({ asked, code, last: said.at(-1), left: [...subscribed] }).toEqual({
        asked: [3],
        code: answer ? 0 : 1,
        last: answer ? '3 topics: 2 done, 1 with nothing to do; 1,400 entries not replicated' : 'nothing was changed',
        left: answer ? [VISITS] : TOPICS,
      });
    },
  );

  it('without a terminal, end shows the count, and changes nothing', async () => {
    await stored();
    const { admins, subscribed } = source();
    const refusal = 'nothing was changed, because this cannot be undone. To confirm it, add --yes';
    expect(await call('end --all', { admins, config })).toEqual({ code: 1, said: [...preview, refusal] });
    expect([...subscribed]).toEqual(TOPICS);
  });

  it('nobody is asked with --yes, or if nothing is destroyed', async () => {
    await stored([...TOPICS, 'shop/eu/other']);
    const { admins, subscribed } = source();
    const confirm = () => expect.unreachable();
    expect(await call(`end ${ORDERS} --yes`, { admins, config })).toMatchObject({ code: 0 });
    expect(await call(`end ${RETURNS} -y`, { admins, config, confirm })).toMatchObject({ code: 0 });
    expect([...subscribed]).toEqual([VISITS]);
    subscribed.clear();
    for (const line of [`end ${VISITS}`, 'reset shop/eu/other']) {
      expect(await call(line, { admins, config: configOf([ORDERS]), confirm })).toMatchObject({ code: 0 });
    }
  });

  it('the command also asks if the backlog cannot be counted', async () => {
    await stored();
    const { admins } = source();
    admins[0].subscriptions = async () => ({ type: 'unavailable', reason: 'busy' });
    expect(await call(`reset ${ORDERS} --from latest`, { admins, confirm: async () => false })).toEqual({
      code: 1,
      said: [expect.stringContaining('an unknown number of entries of the backlog would not'), 'nothing was changed'],
    });
  });

  it('isthmus reset also halts a process that has started while the question was open', async () => {
    const state = await stored();
    const actions: string[] = [];
    const direction = {
      replicator: undefined,
      halt: async () => void actions.push('halt'),
      release: () => void actions.push('release'),
    };
    const confirm = async () => {
      const topics = { get: () => ({ direction: () => direction, controller: () => undefined }) };
      answerOperators({ name: 'b', state }, topics, () => expect.unreachable());
      await joined(state, ORDERS);
      return true;
    };
    const { admins } = source();
    admins[0].deleteSubscription = async () => {
      actions.push('delete');
      return { type: 'unauthorized', reason: 'no right' };
    };
    expect(await call(`reset ${ORDERS} --from latest`, { admins, confirm })).toMatchObject({ code: 1 });
    expect(actions).toEqual(['halt', 'delete', 'release']);
  });

  it('isthmus end --lost finds the topics of a pattern on the brokers, because their records are lost', async () => {
    const { admins, subscribed } = source();
    const { said } = await call('end shop/eu/* --lost b --yes', { admins, config });
    expect(said.at(-1)).toBe('2 topics: 2 done; 1,400 entries not replicated');
    expect([...subscribed]).toEqual([VISITS]);
  });

  it('isthmus skip skips only the entry that the question has shown, and the process learns who has skipped it', async () => {
    const state = await stored();
    await joined(state, ORDERS);
    let entryId = 0n;
    const status = () => {
      const held = { position: { ledgerId: 1n, entryId }, reason: 'tooLarge', message: 'too large' } as const;
      return replicator('b', [segment(0, { for: 'operator', reason: 'held', message: '' }, { held })]);
    };
    const skipped: bigint[] = [];
    const skip = () => skipped.push(entryId) > 0;
    const direction = { replicator: { status, skip }, halt: async () => undefined, release: () => undefined };
    const topics = new Map([[ORDERS, { direction: () => direction, controller: () => undefined }]]);
    const view = () => statusView([{ topic: ORDERS, clusters: [], directions: [{ from: 'a', status: status() }] }]);
    const notices: CommandNotice[] = [];
    const document = () => statusDocument({ ...view(), process: 'one' });
    answerOperators({ name: 'b', state }, topics, document, (notice) => notices.push(notice));

    const late = await call('skip --all', { confirm: async () => ++entryId > 0n });
    expect(late.said).toEqual([
      `${ORDERS}: would skip entry 1:0 of segment 0, a -> b: too large`,
      'dry run of 3 topics: 1 to do, 2 with nothing to do; 1 held entry',
      '3 topics: 3 with nothing to do',
    ]);
    expect(await call('skip --all', { confirm: async () => true })).toMatchObject({ code: 0 });
    expect(skipped).toEqual([1n]);
    await expect
      .poll(() => notices, { timeout: 30_000 })
      .toEqual([
        { command: 'skip', topic: ORDERS, from: 'a', to: 'b', segmentId: 0, by: expect.stringMatching(/.@./) },
      ]);
  });
});

it('isthmus status shows the topics that match a pattern, and names the nearest topic after a typing error', async () => {
  const directions = [{ from: 'a', status: replicator('b', []) }];
  const view = statusView(TOPICS.map((topic) => ({ topic, clusters: [], directions })));
  const state = connect('one').get('b') as StateTopic;
  answerOperators({ name: 'b', state }, new Map(), () => statusDocument({ ...view, process: 'one' }));
  await joined(state);
  const clusters = clustersOf(connect('status'));
  const read = async (name: string) => {
    const found = await readStatus(clusters, parseCall(['status', name]));
    return typeof found === 'string' ? found : found.topics.map(({ topic }) => topic);
  };
  await expect.poll(() => read('shop/*/*'), { timeout: 30_000 }).toEqual([ORDERS, RETURNS]);
  expect(await read('--all')).toEqual(TOPICS);
  expect(await read('shop/eu/odrers')).toBe(`the program replicates no topic shop/eu/odrers. Did you mean ${ORDERS}?`);
});

it('isthmus check with a pattern keeps the findings about its topics, their namespaces and the clusters', () => {
  const places = [
    { cluster: 'a' },
    { namespace: 'shop/eu' },
    { namespace: 'web/eu' },
    { topic: ORDERS },
    { topic: VISITS },
  ];
  const finding = { severity: 'advice', code: 'topicMissing', where: '', what: '', remedy: '' } as const;
  const result = { findings: places.map((place) => ({ ...finding, place })), patterns: [], selected: TOPICS };
  const found = (word: string) => narrowed(result, parseCall(['check', word])).findings;
  expect(found('--all')).toEqual(result.findings);
  expect(found('shop/*/*').map(({ place }) => place)).toEqual([
    { cluster: 'a' },
    { namespace: 'shop/eu' },
    { topic: ORDERS },
  ]);
  expect(found('orders').at(-1)).toMatchObject({ severity: 'fault', what: expect.stringContaining(`mean ${ORDERS}?`) });
});

it('before the first run, isthmus status says that no process replicates, not that the clusters do not answer', async () => {
  for (const name of brokers.keys()) brokers.set(name, new ModelBroker());
  const states = connect('status');
  const read = (admins?: PulsarAdmin[]) =>
    readStatus(clustersOf(states, admins), parseCall(['status', '-c', 'my.yaml']));
  expect(await read()).toContain('cluster a does not answer');
  const admin: Partial<PulsarAdmin> = { persistentTopics: async () => ({ type: 'notFound', reason: 'no namespace' }) };
  expect(await read([admin, admin] as PulsarAdmin[])).toBe(
    'no process replicates. To start one: isthmus run --config my.yaml',
  );
});
