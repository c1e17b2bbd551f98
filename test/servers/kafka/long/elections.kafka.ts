/** examples/kafka on three brokers. Broker 1 is the controller, and the one partition is on the other two. */
import { expect, it, onTestFinished } from 'vitest';
import { end } from '../../../../scripts/kafka/cluster.js';
import { EXACT, Stage, startServers } from '../../../../scripts/kafka/stage.js';

it('the Kafka example loses and doubles nothing in clean elections, and in an unclean one that uses offsets again', async () => {
  const servers = await startServers();
  onTestFinished(() => servers.stop());
  const [two, three] = await Promise.all([servers.kafka.addBroker(2), servers.kafka.addBroker(3)]);
  const stage = await Stage.open(servers, 'elections');
  const paused = await Stage.open(servers, 'paused', stage.topic);
  const late = await Stage.open(servers, 'late', stage.topic);
  onTestFinished(async () => void (await Promise.all([stage, paused, late].map((one) => one.close()))));
  const leads = (broker: number, inSync: number) =>
    stage.until(`broker ${broker} to lead`, async () => (await stage.call('leader')) === `${broker} ${inSync}`);
  const verdictOf = (other: Stage, ids: Iterable<number> = stage.wanted) => {
    for (const id of ids) other.wanted.add(id);
    return other.verdict();
  };
  await stage.call('create', { replicas: '2,3' });
  const running = stage.start();
  const stopped = paused.start();
  await stage.send(1_000);

  await Promise.all([stage.send(500, { rate: 100 }), two.stop('SIGTERM')]);
  await two.start();
  await leads(3, 2);
  await stage.call('elect', { type: 'PREFERRED' });
  await leads(2, 2);
  await stage.send(500);
  expect(await stage.verdict()).toEqual(EXACT);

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
  paused.start();
  expect(await verdictOf(paused)).toEqual(EXACT);

  // The earliest record of a new table has a later epoch than its first position.
  await stage.call('expire', { before: 2_100 });
  late.start();
  expect(await verdictOf(late, [...stage.wanted].slice(2_600))).toEqual(EXACT);
});
