/** A host starts a supervisor or a replicator, and reads neither its events nor its status. */
import { createReplicator, createSupervisor, type SupervisedCluster } from 'isthmus';
import { expect, it, onTestFinished, vi } from 'vitest';
import { supervise, TestCluster, virtualTime } from './stage.js';

const ONE_WAY = { topics: { orders: { directions: [['a', 'b']] } } } as const;
const NEVER_LEADS: Partial<SupervisedCluster> = { lead: () => new Promise(() => undefined) };

function printedLines(): string[] {
  const lines: string[] = [];
  const spy = vi.spyOn(console, 'error').mockImplementation((line: string) => void lines.push(line));
  onTestFinished(() => spy.mockRestore());
  return lines;
}

function unread(clusters: readonly SupervisedCluster[]) {
  const { timeline, clock } = virtualTime();
  const supervisor = createSupervisor(
    { clusters, clock },
    { codecs: {}, replicator: { maxReplicaLagMs: 0 }, ...ONE_WAY },
  );
  supervisor.start();
  return { supervisor, advance: (ms: number) => timeline.advance(ms) };
}

type Process = ReturnType<typeof unread>;

/** The destination fails over to a replica that lacks one of two copies. With `isDeleted`, the source has deleted both messages. */
async function failOver(a: TestCluster, b: TestCluster, { advance }: Process, isDeleted = true): Promise<void> {
  a.write('orders');
  await advance(3_000);
  const restore = b.topic('orders').backUp();
  a.write('orders');
  await advance(3_000);
  if (isDeleted) a.topic('orders').trim(0, { ledgerId: 0n, entryId: 1n });
  restore();
}

async function outcomeOf({ supervisor, advance }: Process): Promise<string> {
  let outcome = 'waits';
  supervisor.untilReplicated('orders').then(
    () => (outcome = 'resolves'),
    (error: Error) => (outcome = error.message),
  );
  await advance(5_000);
  return outcome;
}

it('a supervisor without a reader prints a loss once, and its end', async () => {
  const [a, b, lines] = [new TestCluster('a'), new TestCluster('b'), printedLines()];
  const process = unread([a.ports(), b.ports()]);
  await failOver(a, b, process);
  expect(lines).toEqual([]);
  await process.advance(120_000);
  expect(lines.filter((line) => /lost/i.test(line) && !line.includes('clusterWentBack'))).toEqual([
    expect.stringMatching(
      /^isthmus: topic orders from a to b: messagesLost: b was restored and lacks entries .* up to 0:1/,
    ),
  ]);
  await process.supervisor.acceptLosses('orders');
  await process.advance(30_000);
  expect(lines).toContain('isthmus: topic orders from a to b: messagesLost has ended');
});

it('a supervisor with a reader prints nothing', async () => {
  const [a, b, lines] = [new TestCluster('a'), new TestCluster('b'), printedLines()];
  const process = supervise([a.ports(), b.ports()], { ...ONE_WAY, replicator: { maxReplicaLagMs: 0 } });
  await failOver(a, b, process);
  await process.advance(120_000);
  await Promise.all([process.supervisor.stop(), process.advance()]);
  expect(process.eventsOf('problem').map(({ problem }) => problem.code)).toContain('messagesLost');
  expect(lines).toEqual([]);
});

it('a replicator without a reader prints a restore and its loss', async () => {
  const [a, b, lines] = [new TestCluster('a'), new TestCluster('b'), printedLines()];
  const { timeline, clock } = virtualTime();
  const [east, west] = [a.topic('orders'), b.topic('orders')];
  const ports = { source: east.source('b'), remote: west.remote('a'), cursors: east.cursors('b'), clock };
  createReplicator(ports, { codecs: {}, maxReplicaLagMs: 0 }).start();
  await failOver(a, b, { advance: (ms: number) => timeline.advance(ms) } as Process);
  await timeline.advance(120_000);
  expect(lines).toEqual([
    expect.stringContaining('wentBack: b was restored'),
    'isthmus: a -> b, segment 0: lostAtSource: a has deleted entries after 0:0 up to 0:1 that b may lack',
  ]);
});

it.each(['leader', 'standby'])(
  'untilReplicated of a %s rejects until a loss is accepted, after it has sent the rest',
  async (role) => {
    const [a, b] = [new TestCluster('a'), new TestCluster('b'), printedLines()];
    const leader = unread([a.ports(), b.ports()]);
    const asked = role === 'leader' ? leader : unread([a.ports(NEVER_LEADS), b.ports()]);
    await failOver(a, b, leader);
    a.write('orders');
    if (asked !== leader) await leader.advance(5_000);
    expect(await outcomeOf(asked)).toMatch(/^b was restored and lacks entries .* call acceptLosses$/);
    expect(b.copies('orders')).toBe(2);
    await asked.supervisor.acceptLosses('orders');
    expect(await outcomeOf(asked)).toBe('resolves');
  },
);

it('untilReplicated of a standby waits until the leader has healed a restore', async () => {
  const [a, b] = [new TestCluster('a'), new TestCluster('b'), printedLines()];
  const [leader, standby] = [unread([a.ports(), b.ports()]), unread([a.ports(NEVER_LEADS), b.ports()])];
  await failOver(a, b, leader, false);
  expect(await outcomeOf(standby)).toBe('waits');
  await leader.advance(120_000);
  expect([await outcomeOf(standby), b.copies('orders')]).toEqual(['resolves', 2]);
});

it('untilReplicated of a standby resolves for a topic that has never had a message', async () => {
  const [a, b] = [new TestCluster('a'), new TestCluster('b')];
  const [leader, standby] = [unread([a.ports(), b.ports()]), unread([a.ports(NEVER_LEADS), b.ports()])];
  await leader.advance(3_000);
  expect(await outcomeOf(standby)).toBe('resolves');
});
