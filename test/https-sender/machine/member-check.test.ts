/** The checks that each member of a cluster makes before a replication link is created, and how their reports are combined. */
import { describe, expect, it } from 'vitest';
import {
  attachRefusal,
  attachWarnings,
  CHECK_STATUS,
  type CheckClass,
  checkMember,
  foldChecks,
  foldLink,
  type HttpOutcome,
  type MemberCheck,
  type MemberReport,
  type ParentTopic,
  type PartitionReport,
  SENDER_STATES,
  type SenderRequest,
} from '../../../src/https-sender/machine/index.js';
import type { MemberPorts } from '../../../src/https-sender/machine/member-check.js';
import { isStalled, needsFix, worstOf } from '../../../src/https-sender/machine/states.js';
import { answer, edge, failure, goNotFound, json } from './target.js';
import { READY } from './world.js';

const DAY_MS = 24 * 3_600_000;
const PARENT: ParentTopic = {
  ...{ name: 'orders', id: 'source', createdAt: 5 },
  ...{ retentionMs: 0, children: 0, remoteChildren: 0, isChild: false },
};

const CHECK: MemberCheck = {
  remote: 'b',
  topic: 'orders',
  parent: { ...PARENT, schema: '{"type":"record","name":"a"}' },
  credentialVersion: 3,
};

const STEPS = ['unauthorized', 'description', 'children', 'empty batch', 'users', 'overfull batch'] as const;
type Step = (typeof STEPS)[number];

function stepOf({ path, body, authorized }: SenderRequest): Step {
  if (body !== undefined) return body.length < 20 ? 'empty batch' : 'overfull batch';
  if (path === '/v1/users') return 'users';
  if (path.endsWith('/children')) return 'children';
  return authorized ? 'description' : 'unauthorized';
}

const TOPIC = { name: 'orders', id: 'target', created_at: 6, remote: null, fanout_delay_ms: 0 };
const GOOD: Readonly<Record<Step, HttpOutcome>> = {
  unauthorized: edge(401),
  description: json(200, TOPIC),
  children: json(200, { parent: 'orders', parent_id: 'target', children: [] }),
  'empty batch': failure(400, 'messages required'),
  users: edge(403),
  'overfull batch': failure(400, 'message 0: message required'),
};

function run(
  answers: Partial<Record<Step, HttpOutcome>> = {},
  other: Partial<MemberPorts> & { check?: Partial<MemberCheck>; made?: Step[] } = {},
): Promise<MemberReport> {
  const { check, made, ...ports } = other;
  return checkMember(
    'node1',
    {
      lookup: { ...READY, credentialVersion: 3 },
      hasAllowedHosts: true,
      nowMs: 0,
      dialMs: () => 41.6,
      send: async (request) => {
        made?.push(stepOf(request));
        return answers[stepOf(request)] ?? GOOD[stepOf(request)];
      },
      ...ports,
    },
    { ...CHECK, ...check },
  );
}

describe('the checks of a member', () => {
  it('a successful check of a target server reports the topic ID, the round-trip time, and the estimated throughput per send queue', async () => {
    const made: Step[] = [];
    expect(await run({}, { made })).toEqual({
      member: 'node1',
      credentialVersion: 3,
      targetId: 'target',
      warnings: [],
      rttMs: 42,
      recordsPerSecond: 2_127,
    });
    expect(made).toEqual(STEPS);
  });

  it('without a host allowlist, a target server check omits the round-trip time, which users could abuse to scan the network', async () => {
    expect(await run({}, { hasAllowedHosts: false })).not.toHaveProperty('rttMs');
  });

  it.each<[string, CheckClass, Partial<MemberPorts>]>([
    ['insecure settings of the node', 'node_insecure', { lookup: { state: 'node_insecure' } }],
    ['an unknown remote', 'remote_missing', { lookup: { state: 'remote_missing' } }],
    ['an unreadable credential', 'credential_unreadable', { lookup: { state: 'credential_unreadable' } }],
    ['an old credential', 'stale', { lookup: { ...READY, credentialVersion: 2 } }],
  ])('a check with %s ends with the result %s before any request is sent', async (_, expected, ports) => {
    const made: Step[] = [];
    expect((await run({}, { ...ports, made })).class).toBe(expected);
    expect(made).toEqual([]);
  });

  const schema = (target: unknown) => json(200, { ...TOPIC, schema: target });
  it.each<[Step, string, CheckClass | undefined, HttpOutcome]>([
    ['unauthorized', 'a redirect', 'redirect_refused', edge(302)],
    ['unauthorized', 'an answer without a password', 'target_security_off', json(200, TOPIC)],
    ['unauthorized', 'an empty success', 'target_security_off', edge(204)],
    ['unauthorized', 'a proxy without a server behind it', 'unavailable', edge(502)],
    ['unauthorized', 'the rate limit of a proxy', 'throttled', edge(429)],
    ['unauthorized', 'a proxy without the route', 'edge', edge(404)],
    ['unauthorized', 'a proxy that forbids the client', 'edge', edge(403)],
    ['unauthorized', 'a wrong certificate', 'tls_failed', { type: 'tls' }],
    ['unauthorized', 'a refused connection', 'destination_refused', { type: 'refused' }],
    ['unauthorized', 'a connection that fails', 'unavailable', { type: 'failed', timeout: true }],
    ['description', 'a wrong password', 'auth_failed', failure(401, 'x')],
    ['description', 'no such topic', 'target_missing', failure(404, 'x')],
    ['description', 'something in front', 'edge', edge(403)],
    ['description', 'no JSON', 'edge', answer(200, 'application/json', '{')],
    [
      'description',
      'a topic that gets its messages after a delay',
      'target_is_delay_child',
      json(200, { ...TOPIC, fanout_delay_ms: 1 }),
    ],
    ['description', 'a topic that replicates to a remote', 'target_is_stub', json(200, { ...TOPIC, remote: {} })],
    ['description', 'the parent itself', 'target_is_source', json(200, { ...TOPIC, id: 'source' })],
    ['description', 'another topic of the same name and age', undefined, json(200, { ...TOPIC, created_at: 5 })],
    ['description', 'another schema', 'schema_mismatch', schema('{"name":"a","type":"record"}')],
    ['description', 'the schema with other white space', undefined, schema('{ "type": "record",\n "name": "a" }')],
    ['description', 'the schema as an object', undefined, schema({ type: 'record', name: 'a' })],
    [
      'children',
      'a child topic that replicates to a remote',
      'target_has_remote_children',
      json(200, { parent: 'o', children: [{ remote: {} }] }),
    ],
    ['children', 'another shape', 'edge', json(200, { parent: 'o' })],
    ['children', 'throttled', 'throttled', edge(429)],
    ['empty batch', 'no such route', 'no_batch_produce', goNotFound()],
    ['empty batch', 'no grant', 'forbidden', failure(403, 'x')],
    ['empty batch', 'accepted', 'unknown', json(200, {})],
    ['users', 'an administrator', 'admin_credential', json(200, [])],
    ['users', 'not served', undefined, edge(404)],
    ['users', 'down', 'unavailable', edge(503)],
    ['users', 'another refusal', 'unknown', failure(400, 'x')],
  ])(
    'the request "%s" of a check (%s) has the result %s, and no request follows a failure',
    async (step, _, expected, outcome) => {
      const made: Step[] = [];
      expect((await run({ [step]: outcome }, { made })).class).toBe(expected);
      const asked = expected === undefined ? STEPS : STEPS.slice(0, STEPS.indexOf(step) + 1);
      expect(made).toEqual(asked);
    },
  );

  it('without topic IDs, replication of a topic to itself is detected by equal name and creation time', async () => {
    const parent = { ...CHECK.parent, id: '' };
    const description = json(200, { ...TOPIC, id: '', created_at: 5 });
    expect((await run({ description }, { check: { parent } })).class).toBe('target_is_source');
    expect((await run({ description })).class).toBe(undefined);
  });

  it('checking a target server warns of an expiring certificate, a topic schema, an old server version, no topic ID or a low batch limit', async () => {
    const described = json(200, { ...TOPIC, id: undefined, schema: '{}' });
    const report = await run(
      {
        description: { ...described, certificateEndMs: 14 * DAY_MS - 1 },
        children: json(200, { parent: 'orders', children: [] }),
        users: edge(404),
        'overfull batch': failure(400, 'too many messages: 101'),
      },
      { check: { parent: PARENT } },
    );
    const warnings = [
      'target_has_schema',
      'certificate_ends_soon',
      'no_loop_detection',
      'users_not_served',
      'no_topic_id',
      'small_batches',
    ];
    expect(report).toMatchObject({ targetId: '', warnings });
    expect((await run({ description: { ...json(200, TOPIC), certificateEndMs: 14 * DAY_MS } })).warnings).toEqual([]);
  });
});

describe('the combined reports of all members', () => {
  const good = (member: string, targetId = 't', credentialVersion = 3): MemberReport => ({
    member,
    credentialVersion,
    targetId,
    warnings: ['users_not_served'],
  });
  const bad = (member: string, name: CheckClass): MemberReport => ({ member, class: name, warnings: [] });
  const fold = (...reports: readonly MemberReport[]) => foldChecks(['a', 'b', 'c'], reports, 3);

  it('a replication link is created only if all nodes see the same target topic and use the same credential version', () => {
    const passed = { passed: true, targetId: 't', warnings: ['users_not_served'] };
    expect(fold(good('a'), good('b'), good('c'))).toEqual(passed);
    const failed = (name: string, ...members: string[]) => ({ passed: false, class: name, status: 412, members });
    expect(fold(good('a'), good('c'))).toEqual(failed('unreachable', 'b'));
    expect(fold(good('a'), good('b'), good('c', 't', 2))).toEqual(failed('stale', 'c'));
    expect(fold(good('a'), good('b'), good('c', 'u'))).toEqual(failed('target_disagreement', 'a', 'b', 'c'));
    expect(foldChecks([], [], 3)).toEqual(failed('unreachable'));
  });

  it('if the check of a target server fails differently on several nodes, the failure with the highest priority is reported', () => {
    const classes = Object.keys(CHECK_STATUS) as CheckClass[];
    for (const [n, name] of classes.slice(0, -1).entries()) {
      const following = classes[n + 1] ?? name;
      expect(fold(bad('a', following), bad('b', name), good('c'))).toMatchObject({ class: name });
    }
  });

  it('creating a replication link warns of short source retention, and fails if retention, delay or link count is out of range', () => {
    expect([71, 72, 0].map((hours) => attachWarnings(hours * 3_600_000))).toEqual([['short_retention'], [], []]);
    const refused = ({ delayMs = 0, ...change }: Partial<ParentTopic> & { delayMs?: number }) =>
      attachRefusal({ ...PARENT, ...change }, delayMs) !== undefined;
    const good = { retentionMs: DAY_MS, delayMs: DAY_MS - 3_600_000, children: 107, remoteChildren: 15 };
    expect([refused({}), refused(good), refused({ delayMs: 365 * DAY_MS })]).toEqual([false, false, false]);
    const wrong = [{ retentionMs: DAY_MS - 1 }, { ...good, delayMs: good.delayMs + 1 }, { delayMs: 366 * DAY_MS }];
    expect([...wrong, { children: 108 }, { remoteChildren: 16 }, { isChild: true }].map(refused)).toEqual(
      Array(6).fill(true),
    );
  });
});

describe('the state of a replication link', () => {
  it('SENDER_STATES is sorted by severity, and its first 15 states need operator intervention', () => {
    expect(SENDER_STATES.filter(needsFix)).toEqual(SENDER_STATES.slice(0, 15));
    expect(SENDER_STATES.filter(isStalled)).toEqual(SENDER_STATES.slice(0, 17));
    const forbidden = { state: 'forbidden', status: 403 } as const;
    expect(worstOf([{ state: 'throttled' }, undefined, forbidden, { state: 'paused' }])).toBe(forbidden);
    expect(worstOf([])).toEqual({ state: 'running' });
  });

  const report = (change: Partial<PartitionReport>): PartitionReport => ({
    sender: 'c',
    child: 'child',
    partition: 0,
    offset: 0,
    sentAhead: 0,
    state: 'running',
    startedMs: 0,
    ...change,
  });

  it('a replication link reports the most severe state of its partitions, and a partition without a report counts as `unknown`', () => {
    const at = { retentionMs: 100_000_000, nowMs: 700_000 };
    const partitions = [
      report({ state: 'unavailable', oldestUnsentMs: 100_000, lastSuccessMs: 5, targetVerifiedMs: 650_000 }),
      report({
        partition: 1,
        state: 'rejected_record',
        blockedAt: { offset: 9, state: 'rejected_record' },
        targetVerifiedMs: 640_000,
      }),
    ];
    expect(foldLink(partitions, at)).toEqual({
      state: 'rejected_record',
      blockedAt: { partition: 1, offset: 9, state: 'rejected_record' },
      lagMs: 600_000,
      retentionHeadroomMs: 99_400_000,
      targetVerifiedMs: 640_000,
      lastSuccessMs: 5,
      isUnverified: false,
    });
    for (const reports of [[report({}), undefined], []]) {
      expect(foldLink(reports, { retentionMs: 0, nowMs: 1 })).toEqual({ state: 'unknown', isUnverified: false });
    }
  });

  it('a running replication link is flagged as unverified after 10 minutes without a successful check of its target topic', () => {
    const unverified = (nowMs: number, ...partitions: PartitionReport[]) =>
      foldLink(partitions, { retentionMs: 0, nowMs }).isUnverified;
    expect([unverified(600_000, report({})), unverified(600_001, report({}))]).toEqual([false, true]);
    expect(unverified(600_001, report({ targetVerifiedMs: 1 }), report({ startedMs: 5 }))).toBe(false);
    expect(unverified(600_002, report({ targetVerifiedMs: 1 }), report({ startedMs: 5 }))).toBe(true);
    expect(unverified(900_000, report({ state: 'paused' }))).toBe(false);
  });
});
