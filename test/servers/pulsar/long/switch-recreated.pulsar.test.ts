/** A switch from a cluster whose topic was deleted and created again. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { untilCopied, write } from '../scenario.js';
import { expectOk, Stage } from '../stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open({ quickTakeOver: true });
});
afterAll(() => stage?.close());

it('a switch keeps the messages and copies that the old cluster has lost with its topic, and acknowledges those of the new one', async () => {
  const { a, b } = stage;
  const topic = await stage.topic('recreated', 1);
  for (const { admin } of [a, b]) expectOk(await admin.putSubscription(topic, 'app', 'STREAM'));
  const replicator = await stage.replicate(topic);
  const continues = async (...flags: readonly string[]) => {
    const { code, output } = await replicator.call('switch', topic, 'app', '--from', 'a', '--to', 'b', ...flags);
    expect(code, output).toBe(0);
    return Number(/continue with (\d+) messages/.exec(output)?.[1]);
  };
  await Promise.all([write(a, topic, { count: 20, seed: 1 }), write(b, topic, { count: 7, seed: 2 })]);
  await untilCopied(replicator, 2);
  expect(await continues('--dry-run')).toBe(27);

  await replicator.kill();
  expectOk(await a.admin.deleteScalable(topic));
  expectOk(await a.admin.createScalable(topic, 1));
  expectOk(await a.admin.putSubscription(topic, 'app', 'STREAM'));
  await replicator.restart();
  await Promise.all([write(a, topic, { count: 3, seed: 3 }), write(b, topic, { count: 2, seed: 4 })]);
  const old = await a.java.streamConsumer(`topic://${topic}`, 'app');
  const consumed = (await old.read({ count: 5 })).messages.map(({ hash }) => hash);
  await old.close();

  expect(await continues()).toBe(27);
  const { messages } = await (await b.java.streamConsumer(`topic://${topic}`, 'app')).read({ count: 27 });
  expect(messages.filter(({ hash }) => !consumed.includes(hash))).toHaveLength(27);
}, 300_000);
