/** The short plan of `check` and `cutover`, and the short result of a group. */
import { describe, expect, it } from 'vitest';
import { parseCall } from '../../../../../src/pulsar/cli/arguments.js';
import { nextStep } from '../../../../../src/pulsar/cli/commands/check/check-moves.js';
import { obstacleLines, planLines } from '../../../../../src/pulsar/cli/commands/check/plan-text.js';
import { briefly } from '../../../../../src/pulsar/cli/commands/cutover/cutover-text.js';
import type { Result } from '../../../../../src/pulsar/cli/jobs.js';
import {
  type ConnectedClient,
  type InventoryItem,
  planClients,
} from '../../../../../src/supervisor/core/inventory/index.js';
import type { MoveSettings } from '../../../../../src/supervisor/core/selection/index.js';
import type { PlannedMove } from '../../../../../src/supervisor/ports/index.js';

const AT = { version: 'Pulsar-Java-v4.0.8', host: '10.0.0.1', partition: 0 };
const TTL = {
  kind: 'expiry',
  what: 'the policy messageTTL of the namespace (60)',
  fate: 'carried',
  due: 'cutover',
} as const;
const RETENTION = {
  kind: 'retention',
  what: 'the policy retention of the topic (-1)',
  fate: 'leftBehind',
  canLose: true,
  why: 'the destination has none',
  remedy: 'set it',
} as const;

function move(
  name: string,
  type: string,
  more: readonly InventoryItem[] = [],
  accept: MoveSettings['accept'] = [],
): PlannedMove {
  const clients: ConnectedClient[] = [
    { ...AT, role: 'producer', isExclusive: false },
    { ...AT, role: 'consumer', subscription: `of-${name}`, type },
  ];
  const ledgers = new Map([[0, { source: [9n], destination: [1n] }]]);
  return {
    ...{ topic: `shop/eu/${name}`, as: `shop/eu/${name}`, from: 'old', to: 'new', isVerbatim: true },
    ...{ source: '1 partition', destination: '1 partition', createsDestination: false },
    inventory: [TTL, { kind: 'subscriptions', what: `the subscription of-${name}`, fate: 'carried' }, ...more],
    clients: planClients({ clients, ledgers, schemaNumbers: [], hasTransactions: false, hasSameShape: true }, accept),
  };
}

describe('the plan', () => {
  const MOVES = [
    move('bills', 'Failover', [], ['messageIds:of-bills']),
    move('clicks', 'Shared', [RETENTION]),
    move('mails', 'Exclusive'),
    move('orders', 'Failover', [RETENTION]),
  ];

  it('of an ordinary move proposes only the accept that an ordinary cut-over needs', () => {
    expect([...planLines(MOVES, [], false), ...obstacleLines(MOVES, false)].join('\n')).toMatchInlineSnapshot(`
      "4 topics of shop/eu move from old to new, verbatim: bills, clicks, mails, orders
      clients that you restart at the cut-over: Exclusive consumer of of-mails, Failover consumer of of-bills, Failover
          consumer of of-orders, Shared consumer of of-clicks, producer. To see whether they could keep running instead, give
          isthmus cutover the options --keep-clients --dry-run
      carried: 4 subscriptions
      will be carried at the cut-over: the policy messageTTL of the namespace (60)
      left behind: the policy retention of the topic (-1) [clicks, orders]: the destination has none. Remedy: set it. This
          stops the cut-over
      before the cut-over, follow the remedies for what is left behind (retention), or add to the move what you have checked:
        accept: [retention]"
    `);
  });

  it('of an ordinary move proposes no accept for a client that could not keep running', () => {
    expect(obstacleLines([move('mails', 'Exclusive')], false)).toEqual([]);
  });

  it('names each client, policy and reason once, and the way past each obstacle, if the clients keep running', () => {
    expect([...planLines(MOVES, [], true), ...obstacleLines(MOVES, true)].join('\n')).toMatchInlineSnapshot(`
      "4 topics of shop/eu move from old to new, verbatim: bills, clicks, mails, orders
        CLIENT                          TOPIC             LIBRARY      IF ITS ADDRESS IS SWITCHED
        Exclusive consumer of of-mails  mails             Java-v4.0.8  needs a restart (1)
        Failover consumer of of-orders  orders            Java-v4.0.8  needs a restart (1)
        Failover consumer of of-bills   bills             Java-v4.0.8  follows, as accepted
        producer                        bills and 3 more  Java-v4.0.8  follows
        Shared consumer of of-clicks    clicks            Java-v4.0.8  follows
      (1) the destination has lower message ids than the source. A consumer drops those messages if it acknowledges
          cumulatively, or if it uses Go and has sought a message id. Remedy: accept this if it does neither. Otherwise stop
          it before the cut-over, and start it afterwards
      carried: 4 subscriptions
      will be carried at the cut-over: the policy messageTTL of the namespace (60)
      left behind: the policy retention of the topic (-1) [clicks, orders]: the destination has none. Remedy: set it. This
          stops the cut-over
      before the cut-over, follow the remedies for the numbered clients and what is left behind (retention), or add to the
          move what you have checked:
        accept: [retention, messageIds:of-mails, messageIds:of-orders]"
    `);
  });

  it('fits on a screen for 1,000 topics, and shows the clients that need a restart first', () => {
    const own = (i: number) => [{ ...TTL, what: `the policy messageTTL of the topic (${i})` }, RETENTION];
    const moves = Array.from({ length: 1_000 }, (_, i) => move(`t${i}`, i === 999 ? 'Failover' : 'Shared', own(i)));
    const lines = planLines(moves, [], true);
    expect([lines.length <= 36, lines.filter(({ length }) => length > 120)]).toEqual([true, []]);
    expect(lines[2]).toMatch(/of-t999 .* needs a restart \(1\)$/);
  });

  it.each([true, false])('does not let a name move the cursor of a terminal, with running clients: %s', (keeps) => {
    expect(planLines([move('a\u001b[2J\nb', 'Shared')], [], keeps).join('')).not.toMatch(/\p{Cc}/u);
  });

  it.each([
    [[undefined, 'copying'], undefined],
    [['done', 'copying'], 'cutover --dry-run'],
    [['done', 'terminated'], 'cutover --terminate'],
    [['terminated'], 'end --dry-run'],
  ] as const)('of moves in the stages %j has the next step %s', (stages, step) => {
    expect(nextStep(stages.map((stage) => ({ ...move('a', 'Shared'), ...(stage && { stage }) })))?.join(' ')).toBe(
      step,
    );
  });
});

describe('the result of a group', () => {
  async function printed(flags: readonly string[], ...given: readonly Partial<Result>[]) {
    const session = { call: parseCall(['cutover', 't/n/*', ...flags], {}), config: {}, clusters: new Map() };
    const lines: string[] = [];
    const print = { log: (line: string) => lines.push(line), error: (line: string) => lines.push(line) };
    const results = given.map((one, i) => ({
      job: { topic: `t/n/${i}` },
      outcome: 'done',
      results: [],
      lines: [],
      ...one,
    }));
    await briefly(session as never, [], print)(results as Result[], 'the summary');
    return lines;
  }
  const subscriptions = [{ name: 'app', transfer: { remaining: 2 } }];
  const DONE = {
    results: [
      { to: 'new', compared: 600, overridden: [], subscriptions, leftBehind: [{ ...RETENTION, isAccepted: true }] },
    ],
  };

  it('has the sums, and says that all is equal although something is left behind', async () => {
    expect(await printed(['--keep-clients'], DONE, DONE)).toEqual([
      '1,200 messages compared, all equal',
      't/n/0 and 1 more: left behind, as accepted: the policy retention of the topic (-1): the destination has none',
      '2 subscriptions continue with 4 messages, and all later ones',
      'the summary',
    ]);
  });

  it('does not say that all is equal after a forced cut-over', async () => {
    const forced = { results: [{ ...DONE.results[0], overridden: ['1 message missing'] }] };
    expect((await printed([], DONE, forced)).slice(0, 2)).toEqual([
      't/n/1: forced: 1 message missing',
      '1,200 messages compared',
    ]);
  });

  it('ends with the next command after a dry run', async () => {
    expect(await printed(['--dry-run', '--switch-address', './s.sh'], DONE)).toEqual([
      '600 messages compared, all equal',
      "next: isthmus cutover 't/n/*' --switch-address ./s.sh",
    ]);
  });

  it('has each cause of a failure once, and another topic only if it has advice of its own', async () => {
    const failed = (failure: string) => ({ outcome: 'failed', failure }) as const;
    const [cause, other] = ['no answer. Go on', 'its group has failed at t/n/0, t/n/1. Go on'];
    expect(await printed([], ...[cause, cause, other, `${other}. Restart p`].map(failed))).toEqual([
      `t/n/0 and 1 more: ${cause}`,
      `t/n/3: ${other}. Restart p`,
    ]);
  });
});
