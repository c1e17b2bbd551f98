/** Commands on many topics, and on a topic whose name a shell would misread. Each test has a namespace of its own. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { freePort } from '../../../../scripts/free-ports.js';
import { installedIn, type ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { backlogsOf, FORTH, read, waitFor } from '../scenario.js';
import { CHECK, expectOk, type Side, Stage } from '../stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open();
});
afterAll(() => stage?.close());

/** Creates topics with one segment and the given subscriptions on both clusters, and replicates all from a to b. */
async function replicated(name: string, names: readonly string[], subscriptions: readonly string[] = []) {
  const id = `${name}-${Date.now().toString(36)}`;
  const topics = names.map((one) => `public/${id}/${one}`);
  for (const { broker, admin } of stage.sides) {
    await rest(broker, 'PUT', `namespaces/public/${id}`);
    for (const topic of topics) {
      expectOk(await admin.createScalable(topic, 1));
      for (const one of subscriptions) expectOk(await admin.putSubscription(topic, one, 'STREAM'));
    }
  }
  const settings = { topics: [`public/${id}/*`], defaults: { ...FORTH.defaults, subscriptions } };
  const replicator = await stage.replicate(id, settings);
  await replicator.until(
    'all topics are replicated',
    (status) =>
      status.topics.filter(({ directions }) => directions[0]?.segments[0]?.state === 'running').length ===
      topics.length,
    120_000,
  );
  return { topics, replicator };
}

async function backlogOn(side: Side, topic: string, subscription: string): Promise<number> {
  return [...(await backlogsOf(side, topic, subscription)).values()].reduce((sum, entries) => sum + entries, 0);
}

async function subscriptionsOn(topic: string): Promise<readonly string[]> {
  return [...expectOk(await stage.a.admin.subscriptions(topic)).keys()];
}

/** Writes messages that are entries of their own. */
async function writeSingly(topic: string, count: number): Promise<void> {
  const producer = await stage.a.java.producer(`topic://${topic}`, { batching: false });
  expect(await producer.generate({ count, seed: 1 })).toMatchObject({ stored: count });
  await producer.close();
}

/** Finds the command that a text suggests, and lets `sh` run it in another folder. */
function pasted(command: string, text: string): Promise<{ readonly code: number; readonly output: string }> {
  const [line] = new RegExp(`isthmus ${command} .*? --config [\\w./-]+\\.json`).exec(text) ?? [];
  expect(line, text).toBeDefined();
  const env = { ...process.env, PATH: `${join(installedIn(), 'node_modules/.bin')}:${process.env.PATH}` };
  return new Promise((resolve) => {
    execFile('sh', ['-c', line ?? ''], { env, cwd: installedIn() }, (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : Number(error.code), output: stdout + stderr }),
    );
  });
}

/** Calls the program until its output has a text. */
async function saying(replicator: ReplicatorProcess, text: string, ...args: readonly string[]): Promise<string> {
  let output = '';
  await waitFor(`isthmus ${args.join(' ')} says ${text}`, async () => {
    ({ output } = await replicator.call(...args));
    return output.includes(text);
  }).catch((error: unknown) => expect.fail(`${error}\n${output}`));
  return output;
}

it.concurrent('the commands that the program suggests run through sh, and act only on the topic with the odd name', async () => {
  // The admin REST API of Pulsar does not find a topic with a space in its name.
  const { topics, replicator } = await replicated('odd', ["x$(id)'a&b'*", "x$(id)'a&b'-other"]);
  const [odd = '', other = ''] = topics;
  const only = (text: string) => ({ code: 0, output: `${odd}, a -> b: ${text}\n` });
  expect(await replicator.call('pause', '--all')).toMatchObject({ code: 0 });
  const hint = await replicator.call('resume', odd, '0');
  expect(await pasted('resume', hint.output)).toEqual(only('resumed'));
  expect(await replicator.call('pause', odd)).toEqual(only('paused'));
  expect(await pasted('resume', await saying(replicator, 'isthmus resume', 'status', odd))).toEqual(only('resumed'));
  expect((await replicator.call('pause', other)).output).toContain('was paused already');

  replicator.configure({ topics: [other] });
  const ended = await pasted('end', await saying(replicator, 'isthmus end', 'check', odd));
  expect(ended).toMatchObject({ code: 0, output: expect.not.stringContaining(other) });
  expect(await subscriptionsOn(odd)).not.toContain('isthmus.b');
  expect(await subscriptionsOn(other)).toContain('isthmus.b');
  await waitFor('the log names the sender', () => /: resume, sent by \S+@\S+/.test(replicator.log));
});

it.concurrent('isthmus reset counts what it drops, and from the earliest entry it keeps a backlog that nothing else holds', async () => {
  const { topics, replicator } = await replicated('reset', ['dropped', 'kept']);
  const [dropped = '', kept = ''] = topics;
  expectOk(await stage.b.admin.putSubscription(kept, CHECK, 'STREAM'));
  expect(await replicator.call('pause', '--all')).toMatchObject({ code: 0 });
  await replicator.until('both are paused', ({ topics }) =>
    topics.every((one) => one.directions[0]?.state === 'paused'),
  );
  for (const topic of topics) await writeSingly(topic, 30);
  expect(await replicator.call('reset', '--all', '--from', 'latest', '--dry-run')).toMatchObject({
    code: 0,
    output: expect.stringContaining('dry run of 2 topics: 2 to do; 60 entries not replicated'),
  });
  expect(await replicator.call('reset', dropped, '--from', 'latest')).toMatchObject({
    code: 0,
    output: expect.stringContaining('30 entries of the backlog will not be replicated'),
  });
  expect(await backlogOn(stage.a, dropped, 'isthmus.b')).toBe(0);

  // The backlog is now in a sealed segment.
  expectOk(await stage.a.admin.split(kept, 0));
  expect(await replicator.call('reset', kept, '--from', 'earliest')).toMatchObject({ code: 0 });
  expect(await subscriptionsOn(kept)).not.toContain('isthmus.b.starting');
  expect(await backlogOn(stage.a, kept, 'isthmus.b')).toBe(30);
  expect(await replicator.call('resume', '--all')).toMatchObject({ code: 0 });
  await replicator.until(
    'the backlog is replicated',
    async () => (await backlogOn(stage.a, kept, 'isthmus.b')) === 0,
    120_000,
  );
  expect(await stage.java.tally(await read(stage, stage.b, kept, 30))).toMatchObject({ count: 30 });
});

it.concurrent('one call of isthmus switch moves all listed subscriptions, planned or after the loss of the source', async () => {
  const names = ['billing', 'audit'];
  const { topics, replicator } = await replicated('moved', ['orders', 'returns'], names);
  const pairs = topics.flatMap((topic) => names.map((name) => [topic, name] as const));
  const backlogs = () => Promise.all(pairs.map(([topic, name]) => backlogOn(stage.b, topic, name)));
  const consume = (count: number) =>
    Promise.all(
      pairs.map(async ([topic, name]) => {
        const consumer = await stage.a.java.streamConsumer(`topic://${topic}`, name);
        await consumer.read({ count });
        return consumer;
      }),
    );
  for (const topic of topics) await writeSingly(topic, 20);
  for (const consumer of await consume(5)) await consumer.close();
  expect(await replicator.call('switch', '--all', '--from', 'a', '--to', 'b')).toMatchObject({
    code: 0,
    output: expect.stringMatching(/^4 subscriptions: 4 done; /m),
  });
  expect(await backlogs()).toEqual([15, 15, 15, 15]);

  const consumers = await consume(15);
  const back = await replicator.call('switch', '--all', '--from', 'b', '--to', 'a', '--yes');
  expect(back.code, back.output).toBe(0);
  for (const [topic, name] of pairs)
    await waitFor('all is consumed', async () => (await backlogOn(stage.a, topic, name)) === 0);
  const sinceMs = Date.now();
  await replicator.until(
    'b knows that all is consumed',
    ({ topics, atMs }) =>
      topics
        .flatMap(({ subscriptions }) => subscriptions)
        .filter(({ repeats, ageMs = 0 }) => repeats === 0 && atMs - ageMs > sinceMs).length === pairs.length,
    120_000,
  );
  await replicator.kill();
  for (const consumer of consumers) await consumer.close();
  const [port, { serviceUrl, adminUrl }] = [await freePort(), stage.b.broker];
  const lost = { serviceUrls: `pulsar://127.0.0.1:${port}`, adminUrls: `http://127.0.0.1:${port}` };
  replicator.configure({ clusters: { a: lost, b: { serviceUrls: serviceUrl, adminUrls: adminUrl } } });
  const planned = await replicator.call('switch', '--all', '--from', 'a', '--to', 'b');
  expect(planned).toMatchObject({ code: 1, output: expect.stringContaining('a does not answer') });
  expect(await pasted('switch', planned.output)).toMatchObject({
    code: 0,
    output: expect.stringContaining('4 subscriptions: 4 done; up to 0 messages repeated on b'),
  });
  expect(await backlogs()).toEqual([0, 0, 0, 0]);
});
