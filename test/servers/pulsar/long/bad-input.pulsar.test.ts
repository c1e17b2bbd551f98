/** Tests wrong configurations: `isthmus check` reports each fault with a remedy, and changes nothing on the clusters. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Broker, type Brokers, startBrokers } from '../../../../scripts/real-brokers/brokers.js';
import { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';

let brokers: Brokers;
let a: Broker;
let b: Broker;
const folder = mkdtempSync(join(tmpdir(), 'isthmus-bad-input-'));

const TENANT = 'orders';
const SPACE = `${TENANT}/data`;

beforeAll(async () => {
  // Cluster `a` has TLS, tokens and permissions; cluster `b` has none of them.
  // A broker would merge idle segments after five minutes, which would look like a change by isthmus.
  brokers = await startBrokers(2, (i) => ({ secure: i === 0, settings: { scalableTopicAutoScaleEnabled: false } }));
  [a, b] = brokers.all as [Broker, Broker];
  for (const [name, role] of [
    ['super', 'admin'],
    ['data', 'worker'],
    ['layout', 'owner'],
    ['stranger', 'stranger'],
  ] as const) {
    writeFileSync(join(folder, name), a.secure?.token(role) ?? '');
  }
  writeFileSync(join(folder, 'expired'), a.secure?.token('worker', { expiresInSeconds: -60 }) ?? '');
  writeFileSync(join(folder, 'garbled'), 'not a token');
  // The topics have one segment, because a broker merges idle ones after five minutes, which would look like a change by isthmus.
  for (const broker of [a, b]) {
    await rest(broker, 'PUT', `tenants/${TENANT}`, { adminRoles: ['owner'], allowedClusters: [broker.name] });
    await rest(broker, 'PUT', `namespaces/${SPACE}`);
    await rest(broker, 'POST', `namespaces/${SPACE}/permissions/worker`, ['produce', 'consume']);
    await rest(broker, 'PUT', `scalable/${SPACE}/good?numInitialSegments=1`, {});
  }
  await rest(a, 'PUT', `scalable/${SPACE}/here?numInitialSegments=1`, {});
  await rest(a, 'PUT', `scalable/${SPACE}/classic?numInitialSegments=1`, {});
  await rest(a, 'PUT', `scalable/${SPACE}/parts?numInitialSegments=1`, {});
  await rest(b, 'PUT', `persistent/${SPACE}/classic`);
  await rest(b, 'PUT', `persistent/${SPACE}/parts/partitions`, 2);
});
afterAll(async () => {
  await brokers?.stop();
  rmSync(folder, { recursive: true, force: true });
});

function cluster(broker: Broker, more: Readonly<Record<string, unknown>> = {}): Record<string, unknown> {
  const { serviceUrl, adminUrl, secure } = broker;
  return {
    serviceUrls: [serviceUrl],
    adminUrls: [adminUrl],
    ...(secure === undefined ? {} : { caFile: secure.caFile, token: token('super') }),
    ...more,
  };
}

function token(name: string): { readonly file: string } {
  return { file: join(folder, name) };
}

/** Lists everything on a cluster that replication could create or change, as text. */
async function contents(broker: Broker): Promise<string> {
  const lines: string[] = [];
  for (const tenant of (await rest(broker, 'GET', 'tenants')) as readonly string[]) {
    // Skip the system tenant `pulsar`, because brokers create topics in it at each health check.
    if (tenant === 'pulsar') continue;
    for (const namespace of (await rest(broker, 'GET', `namespaces/${tenant}`)) as readonly string[]) {
      lines.push(`${namespace} ${JSON.stringify(await rest(broker, 'GET', `namespaces/${namespace}`))}`);
      const topics = (await rest(broker, 'GET', `scalable/${namespace}`)) as readonly string[];
      for (const topic of topics) lines.push(`${topic} ${await scalable(broker, topic.replace('topic://', ''))}`);
      for (const topic of (await rest(broker, 'GET', `namespaces/${namespace}/topics?mode=ALL`)) as readonly string[]) {
        const path = `persistent/${topic.replace('persistent://', '')}`;
        const isOrdinary = topic.startsWith('persistent://');
        lines.push(`${topic} ${isOrdinary ? await rest(broker, 'GET', `${path}/subscriptions`) : ''}`);
      }
    }
  }
  return lines.sort().join('\n');
}

async function scalable(broker: Broker, topic: string): Promise<string> {
  const [layout, policy] = await Promise.all(
    ['', '/autoScalePolicy'].map((path) => rest(broker, 'GET', `scalable/${topic}${path}`)),
  );
  const { subscriptions = {} } = (await rest(broker, 'GET', `scalable/${topic}/stats`)) as { subscriptions?: object };
  return JSON.stringify({ layout, policy, subscriptions: Object.keys(subscriptions) });
}

interface Wrong {
  readonly clusters?: Readonly<Record<string, unknown>>;
  readonly topics?: readonly string[];
  readonly more?: Readonly<Record<string, unknown>>;
}

/**
 * Runs the given CLI commands on a faulty configuration. Expects exit code `code`, output that matches all patterns in `said`,
 * and unchanged clusters. The default is only `isthmus check`, because `isthmus run` retries most faults instead of exiting.
 */
async function expectFaults(
  { clusters = {}, topics = [`${SPACE}/good`], more = {} }: Wrong,
  code: number,
  said: readonly RegExp[],
  commands: readonly ('check' | 'run')[] = ['check'],
): Promise<void> {
  const before = [await contents(a), await contents(b)];
  const described = { a: cluster(a), b: cluster(b), ...clusters };
  const settings = { clusters: [], topics, more: { clusters: described, ...more } };
  const runs = commands.map((command) => ReplicatorProcess.run(settings, command));
  for (const ended of await Promise.all(runs)) {
    for (const text of said) expect(ended.output).toMatch(text);
    expect(ended.output).not.toMatch(/ready to replicate|\n {4}at /);
    expect(ended.code).toBe(code);
  }
  expect([await contents(a), await contents(b)]).toEqual(before);
}

/** With an invalid configuration, both `isthmus check` and `isthmus run` must exit. */
function expectInvalid(wrong: Wrong, said: readonly RegExp[]): Promise<void> {
  return expectFaults(wrong, 2, said, ['check', 'run']);
}

it('isthmus check reports a correct configuration as ready and changes nothing', async () => {
  const before = [await contents(a), await contents(b)];
  const clusters = { a: cluster(a, { token: token('data'), layoutToken: token('layout') }), b: cluster(b) };
  const more = { clusters, stateNamespace: `${TENANT}/isthmus` };
  const { code, output } = await ReplicatorProcess.run({ clusters: [], topics: [`${SPACE}/good`], more }, 'check');
  expect(output).toMatch(/ready to replicate/);
  expect(output).toMatch(/namespace orders\/isthmus/);
  expect(code).toBe(0);
  expect([await contents(a), await contents(b)]).toEqual(before);
});

describe('wrong settings of a cluster', () => {
  it('isthmus check reports a service URL that does not answer', async () => {
    const clusters = { b: cluster(b, { serviceUrls: ['pulsar://127.0.0.1:9'] }) };
    await expectFaults({ clusters }, 1, [/cluster b: pulsar:\/\/127\.0\.0\.1:9: .*refused/i, /remedy: .*serviceUrls/]);
  });

  it('isthmus check reports an admin URL that does not answer', async () => {
    const clusters = { b: cluster(b, { adminUrls: ['http://127.0.0.1:9'] }) };
    await expectFaults({ clusters }, 1, [/cluster b: http:\/\/127\.0\.0\.1:9: .*refused/i, /remedy: .*adminUrls/]);
  });

  it('isthmus check reports a service URL and an admin URL that were swapped', async () => {
    const address = (url: string) => url.replace(/^.*\/\//, '');
    const clusters = {
      b: cluster(b, {
        serviceUrls: [`pulsar://${address(b.adminUrl)}`],
        adminUrls: [`http://${address(b.serviceUrl)}`],
      }),
    };
    await expectFaults({ clusters }, 1, [/fault: cluster b: pulsar:\/\//, /remedy: .*serviceUrls/]);
  });

  it('isthmus check reports a certificate of an unknown authority', async () => {
    const { caFile: _, ...settings } = cluster(a);
    await expectFaults({ clusters: { a: settings } }, 1, [
      /fault: cluster a: pulsar\+ssl:\/\/.*certificate/,
      /remedy: .*caFile/,
    ]);
  });

  it('isthmus check reports a TLS port that is used without TLS', async () => {
    const { serviceUrl } = a;
    const clusters = { a: cluster(a, { serviceUrls: [serviceUrl.replace('+ssl', '')] }) };
    await expectFaults({ clusters }, 1, [/fault: cluster a: pulsar:\/\//, /remedy: /]);
  });
});

describe('wrong tokens', () => {
  it('isthmus check reports an invalid or expired token', async () => {
    for (const name of ['garbled', 'expired']) {
      const clusters = { a: cluster(a, { token: token(name) }) };
      await expectFaults({ clusters }, 1, [/fault: cluster a: .*authenticate/, /remedy: name a valid token/]);
    }
  });

  it('isthmus check reports a missing token', async () => {
    const { token: _, ...settings } = cluster(a);
    await expectFaults({ clusters: { a: settings } }, 1, [/fault: cluster a: .*authenticate/, /remedy: .*token/]);
  });

  it('isthmus check reports a token of a role without rights', async () => {
    const clusters = { a: cluster(a, { token: token('stranger') }) };
    const said = [/fault: topic orders\/data\/good on cluster a: .*unauthori/i, /remedy: .*produce and consume/];
    await expectFaults({ clusters }, 1, said);
    await expectFaults({ clusters, topics: [`${SPACE}/*`] }, 1, [
      /fault: cluster a: .*refuses this role/,
      /remedy: .*produce and consume/,
    ]);
  });

  it('isthmus check reports a missing token file', async () => {
    const clusters = { a: cluster(a, { token: token('absent') }) };
    await expectFaults({ clusters }, 1, [/fault: cluster a: .*absent/, /remedy: correct the name of this file/]);
  });

  it('isthmus check reports a token that does not allow layout changes', async () => {
    const clusters = { a: cluster(a, { token: token('data') }) };
    await expectFaults({ clusters }, 1, [
      /fault: topic orders\/data\/good on cluster a: layout changes are not allowed/,
      /remedy: name a layoutToken of a tenant admin, or set convergeLayouts to false/,
    ]);
  });
});

describe('missing rights', () => {
  /** Creates a namespace in which the role `worker` has these rights, and returns a configuration for its topic. */
  async function withRights(name: string, actions: readonly string[], path?: string, body?: unknown): Promise<Wrong> {
    const namespace = `${TENANT}/${name}`;
    for (const broker of [a, b]) {
      await rest(broker, 'PUT', `namespaces/${namespace}`);
      await rest(broker, 'PUT', `scalable/${namespace}/good?numInitialSegments=1`, {});
    }
    await rest(a, 'POST', `namespaces/${namespace}/permissions/worker`, actions);
    if (path !== undefined) await rest(a, 'POST', `namespaces/${namespace}/${path}`, body);
    const clusters = { a: cluster(a, { token: token('data'), layoutToken: token('layout') }) };
    return { clusters, topics: [`${namespace}/good`], more: { stateNamespace: `${TENANT}/isthmus` } };
  }

  it('isthmus check reports a role that may only consume or only produce', async () => {
    await expectFaults(await withRights('consume', ['consume']), 1, [
      /fault: topic .* on cluster a: .*may not produce/,
    ]);
    await expectFaults(await withRights('produce', ['produce']), 1, [
      /fault: topic .* on cluster a: .*may not consume/,
    ]);
  });

  it('isthmus check reports a subscription that is reserved for another role', async () => {
    const wrong = await withRights('reserved', ['produce', 'consume'], 'permissions/subscription/isthmus.b', ['other']);
    await expectFaults(wrong, 1, [/fault: .*may not consume with the subscription isthmus\.b\n {2}remedy: grant/]);
  });

  it('with subscriptionAuthMode Prefix, isthmus check is ready only if subscriptionPrefix is the role', async () => {
    const wrong = await withRights('prefix', ['produce', 'consume'], 'subscriptionAuthMode', 'Prefix');
    await expectFaults(wrong, 1, [/fault: .*may not consume.*\n {2}remedy: set subscriptionPrefix/]);
    const more = { ...wrong.more, clusters: { ...wrong.clusters, b: cluster(b) }, subscriptionPrefix: 'worker' };
    const ended = await ReplicatorProcess.run({ clusters: [], topics: wrong.topics ?? [], more }, 'check');
    expect(ended).toEqual({ code: 0, output: expect.stringContaining('ready to replicate') });
  });
});

describe('wrong topics', () => {
  it('isthmus check reports configured topics that do not exist or are classic (non-scalable) topics', async () => {
    const topics = ['here', 'nowhere', 'classic', 'parts'].map((name) => `${SPACE}/${name}`);
    await expectFaults({ topics }, 1, [
      /fault: (?=.*topic orders\/data\/here on cluster b).*: it does not exist\n {2}remedy: create it, or set createTopics/,
      /fault: (?=.*topic orders\/data\/nowhere on cluster a).*topic orders\/data\/nowhere on cluster b.*: it does not exist/,
      /fault: (?=.*topic orders\/data\/classic on cluster b).*: it is a classic topic.*\n {2}remedy: list classic topics under classicTopics .* or under moves/,
      /fault: (?=.*topic orders\/data\/parts on cluster b).*: it is a classic topic/,
    ]);
  });

  it('isthmus check reports a missing namespace', async () => {
    for (const name of ['good', '*']) {
      await expectFaults({ topics: [`${TENANT}/typo/${name}`] }, 1, [
        /fault: cluster a, cluster b: namespace orders\/typo does not exist/,
        /remedy: create it, or correct its name/,
      ]);
    }
  });
});

it('the program exits with 2 for an invalid configuration, and reports every fault with its setting', async () => {
  const more = { defaults: { directions: 'a -> c' }, budget: { slots: 0 }, tpyo: 1 };
  await expectInvalid({ topics: ['good'], more }, [
    /topics\[0\]: "good" is not tenant\/namespace\/topic/,
    /budget\.slots: 0 is not a whole number/,
    /tpyo: there is no such setting/,
    /defaults\.directions: .*c is not among the clusters/,
  ]);
  const clusters = { a: cluster(a, { caFile: join(folder, 'absent.pem') }) };
  await expectInvalid({ clusters }, [/absent\.pem/]);
});
