/** The Kafka adapter on three brokers. Broker 1 is the controller, and never fails. */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type Broker, end } from '../../../../scripts/kafka/cluster.js';
import { type Servers, startServers } from '../../../../scripts/kafka/servers.js';
import { EXACT, type Stage } from '../../../../scripts/kafka/stage.js';
import { CopyStage, reportsOf, statusOf } from '../copy-stage.js';

let servers: Servers;
let two: Broker;
let three: Broker;
beforeAll(async () => {
  servers = await startServers();
  // This creates the topic of the groups, on broker 1.
  await servers.kafka.call('committed', 'none', { group: 'none' });
  [two, three] = await Promise.all([servers.kafka.addBroker(2), servers.kafka.addBroker(3)]);
});
afterAll(() => servers?.stop());

/** Waits for the leader of partition 0, and for the number of its replicas in sync. */
const hasLeader = (stage: Stage, broker: number, inSync: number) =>
  stage.until(`broker ${broker} to lead`, async () => (await stage.call('leader')) === `${broker} ${inSync}`);

it('a hung first broker stops neither a running process nor a new one, and does not block their exit', async () => {
  const stage = await CopyStage.open(servers, 'hung', { replicas: '2,3/3,1/1,3' });
  const late = await CopyStage.open(servers, 'hung_late', stage);
  // No request to the hung broker times out during this test.
  const client = { bootstrapBrokers: [two.address, three.address], requestTimeout: 3_600_000 };
  const running = stage.copy({ client, group: 'shop' });
  await stage.send(300);
  expect(await stage.verdict()).toEqual(EXACT);

  two.signal('SIGSTOP');
  onTestFinished(() => two.signal('SIGCONT'));
  const started = late.copy({ client, from: new Date(0) });
  await stage.send(300, { partition: 1 });
  expect(await stage.verdict()).toEqual(EXACT);
  await stage.send(300, { partition: 0 });
  late.want(0, 900);
  expect([await stage.verdict(), await late.verdict()]).toEqual([EXACT, EXACT]);
  for (const { child } of [running, started]) await end(child, 'SIGTERM');
  expect([running.child.exitCode, started.child.exitCode]).toEqual([0, 0]);
});

it('a hung broker that still leads is reported, and its partition has no lag of 0', async () => {
  const stage = await CopyStage.open(servers, 'silent', { replicas: '3/1' });
  const copier = stage.copy({ client: { bootstrapBrokers: [servers.kafka.address], requestTimeout: 3_000 } });
  await stage.copies(2, copier);
  three.signal('SIGSTOP');
  onTestFinished(() => three.signal('SIGCONT'));
  await stage.prints(copier, new RegExp(`^callFailed: .*partition 0: .*broker ${three.address}: Request timed out`));
  await stage.until('an unknown lag', () =>
    /0 copying at 0 lag undefined, 1 copying at 0 lag 0/.test(statusOf(copier)),
  );
  three.signal('SIGCONT');
  await stage.send(300);
  expect(await stage.verdict()).toEqual(EXACT);
});

it('a process that starts while a partition has no leader copies the others, and that partition later', async () => {
  const stage = await CopyStage.open(servers, 'offline', { replicas: '3/1' });
  await stage.send(300, { partition: 0 });
  await stage.send(300, { partition: 1 });
  await three.stop('SIGTERM');
  await hasLeader(stage, -1, 0);
  const copier = stage.copy({ group: 'shop', from: { 0: 100 } });
  stage.forgo(0, 300);
  expect(await stage.verdict()).toEqual(EXACT);
  await stage.until(
    'the status',
    () => statusOf(copier) === 'status: 0 starting at undefined lag undefined, 1 copying at 300 lag 0',
  );
  expect(reportsOf(copier)).toEqual([expect.stringMatching(/^callFailed: .*partition 0 has no leader$/)]);

  await three.start();
  stage.want(100, 300);
  expect(await stage.verdict()).toEqual(EXACT);
});

it('clean elections and an unclean one lose and double nothing, and a start at an offset or a time holds after them', async () => {
  const stage = await CopyStage.open(servers, 'elections', { replicas: '2,3' });
  const paused = await CopyStage.open(servers, 'paused', stage);
  const late = await CopyStage.open(servers, 'late', stage);
  const leads = (broker: number, inSync: number) => hasLeader(stage, broker, inSync);
  const verdictOf = (other: Stage, ids: Iterable<number> = stage.wanted) => {
    for (const id of ids) other.wanted.add(id);
    return other.verdict();
  };
  const running = stage.copy();
  const stopped = paused.copy();
  await stage.send(1_000);

  await Promise.all([stage.send(500, { rate: 100 }), two.stop('SIGTERM')]);
  await two.start();
  await leads(3, 2);
  await stage.call('elect', { type: 'PREFERRED' });
  await leads(2, 2);
  const afterElections = new Date();
  await stage.send(500);
  expect(await stage.verdict()).toEqual(EXACT);

  const starts = [
    [{ 0: 900 }, 900],
    [{ 0: 1_500 }, 1_500],
    [{ 0: 1_900 }, 1_900],
    [afterElections, 1_500],
    [new Date(), 2_000],
  ] as const;
  for (const [i, [from, firstId]] of starts.entries()) {
    const other = await CopyStage.open(servers, `from_${i}`, stage);
    other.want(firstId, 2_000);
    await other.prints(other.copy({ from }), /0 copying at 2000 lag 0/);
    expect(await other.verdict()).toEqual(EXACT);
    await other.kill();
  }

  // Broker 3 misses 500 records that both tables get, and is then elected.
  await three.stop('SIGTERM');
  await leads(2, 1);
  await stage.send(500);
  expect([await stage.verdict(), await verdictOf(paused)]).toEqual([EXACT, EXACT]);
  await end(stopped.child);
  await two.stop('SIGKILL');
  await three.start();
  await leads(-1, 0);
  await stage.call('elect', { type: 'UNCLEAN' });
  await leads(3, 1);

  // A log that is shorter than the table is neither stopped nor stalled, which the loop would report after a minute.
  const quietUntilMs = Date.now() + 80_000;
  await stage.until('a quiet time', () => Date.now() > quietUntilMs);
  await stage.send(2_000);
  expect(await stage.verdict()).toEqual(EXACT);
  const [reused] = await stage.query(
    'select count(*)::int - count(distinct kafka_offset)::int as offsets from records',
  );
  expect(reused).toEqual({ offsets: 500 });
  expect(running.lines.filter((line) => /^(stalled|ahead|trimmed|invalid)/.test(line))).toEqual([]);

  // This process first sees the log when it has grown past its old end.
  paused.copy();
  expect(await verdictOf(paused)).toEqual(EXACT);

  // The earliest record of a new table has a later epoch than its first position.
  await stage.call('expire', { before: 2_100 });
  late.copy();
  expect(await verdictOf(late, [...stage.wanted].slice(2_600))).toEqual(EXACT);
});
