/**
 * Acceptance suite for `TopicAdmin`. Pass `it` or `test` of your test runner, and a `setup` that provides a cluster for each
 * test. After each call that creates a topic, the suite checks what exists, even if the call has failed. Each failure message
 * names the broken rule.
 */

import type { Creation, LookUp } from '../supervisor/core/topic-creation/index.js';
import type {
  CreationResult,
  ListedSegment,
  TopicAdmin,
  TopicAttributes,
  TopicKind,
  TopicName,
} from '../supervisor/ports/index.js';
import { check, checkEqual, type RegisterTest, type SuiteSetup, skip, testsOf } from './suite/index.js';

/** A cluster with an empty namespace, in which no topic is created automatically. */
export interface TopicAdminSetup extends SuiteSetup {
  readonly admin: TopicAdmin;
  readonly namespace: Pick<TopicName, 'tenant' | 'namespace'>;
  /** Creates orphaned partitions, which have no partitioned topic metadata. Returns their indices, which must be below 3. */
  makeOrphans(topic: TopicName): Promise<readonly number[]> | readonly number[];
  /** Deletes one partition, but keeps the number of partitions that the cluster has stored for the topic. */
  deletePartition(topic: TopicName, index: number): Promise<void> | void;
  /** Deletes an active segment, but keeps it in the layout of the topic. */
  deleteSegment(topic: TopicName, segment: ListedSegment): Promise<void> | void;
  /** Returns sample attributes for a new topic of the given kind, with at least one property and one subscription. */
  attributes(kind: TopicKind): TopicAttributes;
  /** Makes the administration of the cluster unreachable, or reachable again. */
  setReachable(isReachable: boolean): Promise<void> | void;
}

const PLAIN: Creation = { type: 'createPlain' };
const COMPLETION: Creation = { type: 'completePartitions' };
const ONE_SEGMENT: Creation = { type: 'createScalable', starts: [0], segments: 1 };
const TWO_SEGMENTS: Creation = { type: 'createScalable', starts: [0, 0x8000], segments: 2 };
const partitioned = (partitions: number): Creation => ({ type: 'createPartitioned', partitions });
const expansion = (partitions: number): Creation => ({ type: 'expandPartitions', partitions });

/** Provides a cluster for one test. */
export type TopicAdminFactory = () => Promise<TopicAdminSetup> | TopicAdminSetup;

/** Registers the acceptance tests of a `TopicAdmin`. */
export function testTopicAdmin(setup: TopicAdminFactory, test: RegisterTest): void {
  const it = testsOf('TopicAdmin', setup, test);

  it('look-ups of a missing topic return missing and never create the topic', async ({ admin, namespace }) => {
    const seen = new Looking(admin, { ...namespace, name: 'nothing' });
    for (let times = 0; times < 2; times++) {
      check((await seen.namespace()).type === 'found', 'an existing namespace is not found');
      check((await seen.partitions()).type === 'missing', 'a missing topic is not reported as missing');
      check((await seen.segments()).type === 'missing', 'a missing scalable topic is not reported as missing');
      checkEqual((await seen.listed()).length, 0, 'a look-up has created a topic, or a missing topic is listed');
    }
  });

  it('a missing namespace is reported as missing, and neither look-ups nor creating a topic create it', async (made) => {
    const { admin, namespace } = made;
    const seen = new Looking(admin, { ...namespace, namespace: `${namespace.namespace}-none`, name: 'orders' });
    const isMissing = async () => (await seen.namespace()).type === 'missing';
    check(await isMissing(), 'a missing namespace is not reported as missing');
    const asked: readonly LookUp<unknown>[] = [await seen.partitions(), await seen.segments()];
    check(!asked.some(({ type }) => type === 'found'), 'a topic of a missing namespace is found');
    check(await isMissing(), 'a look-up of a topic has created its namespace');
    const creations = [await seen.create(PLAIN), await seen.create(partitioned(2))];
    check(!creations.some(({ type }) => type === 'done'), 'a topic is created in a missing namespace');
    check(await isMissing(), 'creating a topic has created its namespace');
  });

  it('a plain topic has no partitions, is found only by its exact name, and cannot be created twice', async (made) => {
    const { admin, namespace } = made;
    const seen = new Looking(admin, { ...namespace, name: 'orders' });
    checkType(await seen.create(PLAIN), 'done', 'the creation of a plain topic');
    await seen.expect(0, ['orders'], 'a plain topic');
    for (const other of ['order', 'orders2', 'Orders', 'orders-partition-0']) {
      const { type } = await new Looking(admin, { ...namespace, name: other }).partitions();
      checkEqual(type, 'missing', 'a topic is found by a similar name');
    }
    checkType(await seen.create(PLAIN), 'conflict', 'creating a plain topic that already exists');
    checkType(await seen.create(partitioned(2)), 'conflict', 'giving partitions to a plain topic');
    await seen.expect(0, ['orders'], 'a plain topic after refusals');
  });

  it('a new partitioned topic has all its partitions, and cannot be created twice', async ({ admin, namespace }) => {
    const seen = new Looking(admin, { ...namespace, name: 'orders' });
    checkType(await seen.create(partitioned(3)), 'done', 'the creation of a partitioned topic');
    await seen.expect(3, partitions(0, 1, 2), 'a partitioned topic');
    const partition = async (index: number) =>
      new Looking(admin, { ...namespace, name: `orders-partition-${index}` }).partitions();
    const own = await partition(2);
    check(own.type === 'found' && own.value === 0, 'a partition topic is not found as a plain topic');
    check((await partition(3)).type === 'missing', 'a missing partition topic is not reported as missing');
    checkType(await seen.create(partitioned(5)), 'conflict', 'creating a partitioned topic that already exists');
    checkType(await seen.create(PLAIN), 'conflict', 'creating a plain topic with the name of a partitioned one');
    await seen.expect(3, partitions(0, 1, 2), 'a partitioned topic after refusals');
  });

  it('creating a partitioned topic succeeds if some of its partitions already exist, and adopts them', async (made) => {
    const { admin, namespace, makeOrphans } = made;
    const seen = new Looking(admin, { ...namespace, name: 'orders' });
    const orphans = await makeOrphans(seen.topic);
    await seen.expect(undefined, partitions(...orphans), 'partitions without a partitioned topic');
    checkType(await seen.create(partitioned(3)), 'done', 'creating a partitioned topic whose partitions exist');
    await seen.expect(3, partitions(0, 1, 2), 'a partitioned topic whose partitions existed before');
  });

  it('a request to create the missing partitions of a partitioned topic creates nothing else, and is idempotent', async (made) => {
    const { admin, namespace, deletePartition } = made;
    const seen = new Looking(admin, { ...namespace, name: 'orders' });
    check((await seen.create(COMPLETION)).type !== 'done', 'a missing topic can be completed');
    await seen.expect(undefined, [], 'after completing a missing topic');
    await seen.create(partitioned(3));
    await deletePartition(seen.topic, 1);
    await seen.expect(3, partitions(0, 2), 'a partitioned topic without one of its partitions');
    for (let times = 0; times < 2; times++) {
      checkType(await seen.create(COMPLETION), 'done', 'completing a partitioned topic');
      await seen.expect(3, partitions(0, 1, 2), 'a completed topic');
    }
  });

  it('expanding a partitioned topic creates the new partitions, never lowers their number, and creates no topic', async (made) => {
    const { admin, namespace } = made;
    const seen = new Looking(admin, { ...namespace, name: 'orders' });
    check((await seen.create(expansion(2))).type !== 'done', 'a missing topic can be expanded');
    await seen.expect(undefined, [], 'after expanding a missing topic');
    await seen.create(partitioned(2));
    checkType(await seen.create(expansion(4)), 'done', 'expanding a partitioned topic');
    await seen.expect(4, partitions(0, 1, 2, 3), 'an expanded topic');
    check((await seen.create(expansion(3))).type !== 'done', 'the number of partitions can be lowered');
    await seen.expect(4, partitions(0, 1, 2, 3), 'a topic after an attempt to lower its number of partitions');
  });

  it('a new scalable topic has the requested boundaries or the requested number of equal-width segments, and is not a classic topic', async (made) => {
    const { admin, namespace } = made;
    const seen = new Looking(admin, { ...namespace, name: 'events' });
    checkType(await seen.create(TWO_SEGMENTS), 'done', 'the creation of a scalable topic');
    check(starts(await seen.layout()) === '0,32768', 'the segments are not the requested ones');
    for (const segment of await seen.layout()) {
      check((await seen.segment(segment)).type === 'found', 'a created segment is not found');
    }
    await seen.expect(undefined, [], 'a scalable topic, looked up as a classic one');
    checkType(await seen.create(ONE_SEGMENT), 'conflict', 'creating a scalable topic that already exists');
    check(starts(await seen.layout()) === '0,32768', 'a refused creation has changed the segments');
    const uneven = new Looking(admin, { ...namespace, name: 'uneven' });
    await uneven.create({ type: 'createScalable', starts: [0, 0x100], segments: 4 });
    const unevenStarts = starts(await uneven.layout());
    check(
      ['0,256', '0,16384,32768,49152'].includes(unevenStarts),
      'the segments are neither the requested ones nor of equal width',
    );
  });

  it('if the topic that stores a segment is deleted, the segment is reported as missing but stays in the layout', async (made) => {
    const { admin, namespace, deleteSegment } = made;
    const seen = new Looking(admin, { ...namespace, name: 'events' });
    await seen.create(TWO_SEGMENTS);
    const [gone, kept] = await seen.layout();
    check(gone !== undefined && kept !== undefined, 'the layout does not have the two created segments');
    await deleteSegment(seen.topic, gone);
    for (let times = 0; times < 2; times++) {
      check(
        (await seen.segment(gone)).type === 'missing',
        'a segment whose topic was deleted is not reported as missing',
      );
    }
    check(
      (await seen.segment(kept)).type === 'found',
      'a segment is missing although only the topic of another one was deleted',
    );
    checkEqual((await seen.layout()).length, 2, 'a segment whose topic was deleted is no longer in the layout');
  });

  it('calls to an unreachable cluster return failures, and never missing, found or done', async (made) => {
    const { admin, namespace, setReachable } = made;
    const seen = new Looking(admin, { ...namespace, name: 'orders' });
    await seen.create(PLAIN);
    await setReachable(false);
    const asked: LookUp<unknown>[] = [await seen.namespace(), await seen.partitions(), await seen.names()];
    asked.push(await seen.segments(), await seen.segment({ segmentId: 0, start: 0 }));
    const wrong = asked.find(({ type }) => type !== 'failed');
    check(wrong === undefined, `a look-up on an unreachable cluster returns ${wrong?.type}`);
    const creations = [await seen.create(partitioned(2)), await seen.create(ONE_SEGMENT)];
    creations.push(await seen.create(COMPLETION), await seen.create(expansion(2)));
    const believed = creations.find(({ type }) => type !== 'failed');
    check(believed === undefined, `creating a topic on an unreachable cluster returns ${believed?.type}`);
    await setReachable(true);
    await seen.expect(0, ['orders'], 'a cluster that is reachable again');
  });

  for (const [kind, creation] of [
    ['plain', PLAIN],
    ['partitioned', partitioned(2)],
    ['scalable', TWO_SEGMENTS],
  ] as const) {
    it(`a new ${kind} topic gets the given properties, policies and subscriptions, and an existing one keeps its own`, async ({
      admin,
      namespace,
      attributes,
    }) => {
      const seen = new Looking(admin, { ...namespace, name: 'orders' });
      const wanted = attributes(kind);
      checkType(await seen.create(creation, wanted), 'done', 'the creation of a topic with attributes');
      checkType(
        await seen.create(creation, { ...wanted, properties: {} }),
        'conflict',
        'creating a topic that already exists',
      );
      await seen.expectAttributes(kind, wanted, 'a new topic');
    });

    it(`a ${kind} topic gets the attributes that are added later, also if the call is repeated`, async (made) => {
      const { admin, namespace, attributes } = made;
      if (admin.addAttributes === undefined) skip('the admin has no `addAttributes`');
      const seen = new Looking(admin, { ...namespace, name: 'orders' });
      const wanted = attributes(kind);
      // Pulsar takes the properties of a scalable topic only with its creation.
      const first = kind === 'scalable' ? { ...wanted, policies: {}, subscriptions: {} } : undefined;
      checkType(await seen.create(creation, first), 'done', 'the creation of a topic');
      for (const what of ['adding attributes', 'adding the same attributes again']) {
        const adding = admin.addAttributes(seen.topic, kind, wanted, new AbortController().signal);
        checkType(await asValue(adding), 'done', what);
        await seen.expectAttributes(kind, wanted, `after ${what}, a topic`);
      }
    });
  }
}

/** Looks up one topic name on a cluster. A look-up that rejects fails the test with a clear message. */
class Looking {
  private readonly signal = new AbortController().signal;

  constructor(
    private readonly admin: TopicAdmin,
    readonly topic: TopicName,
  ) {}

  namespace(): Promise<LookUp<true>> {
    return asValue(this.admin.lookUps.namespace(this.topic, this.signal));
  }

  partitions(): Promise<LookUp<number>> {
    return asValue(this.admin.lookUps.partitions(this.topic, this.signal));
  }

  names(): Promise<LookUp<readonly string[]>> {
    return asValue(this.admin.lookUps.names(this.topic, this.signal));
  }

  segments(): Promise<LookUp<readonly ListedSegment[]>> {
    return asValue(this.admin.lookUps.segments(this.topic, this.signal));
  }

  segment(segment: ListedSegment): Promise<LookUp<true>> {
    return asValue(this.admin.lookUps.segment(this.topic, segment, this.signal));
  }

  attributes(kind: TopicKind): Promise<LookUp<TopicAttributes>> {
    return asValue(this.admin.lookUps.attributes(this.topic, kind, this.signal));
  }

  async listed(): Promise<readonly string[]> {
    return found(await this.names(), 'the names of a namespace');
  }

  async layout(): Promise<readonly ListedSegment[]> {
    return found(await this.segments(), 'the segments of a scalable topic');
  }

  create(creation: Creation, attributes?: TopicAttributes): Promise<CreationResult> {
    return asValue(this.admin.create(this.topic, creation, this.signal, attributes));
  }

  async expectAttributes(kind: TopicKind, wanted: TopicAttributes, what: string): Promise<void> {
    const attributes = found(await this.attributes(kind), 'the attributes of a topic');
    for (const name of ['properties', 'policies', 'subscriptions'] as const)
      checkEqual(textOf(attributes[name]), textOf(wanted[name]), `${what} has other ${name}`);
  }

  /** Checks a classic topic's partition count (undefined: the topic must be missing) and the list of topics in its namespace. */
  async expect(count: number | undefined, names: readonly string[], what: string): Promise<void> {
    const told = await this.partitions();
    const seen = told.type === 'found' ? told.value : told.type;
    check(seen === (count ?? 'missing'), `${what}: the count is ${seen}, not ${count ?? 'missing'}`);
    const listed = [...(await this.listed())].sort().join();
    check(listed === [...names].sort().join(), `${what}: the list is [${listed}], not [${names.join()}]`);
  }
}

async function asValue<T>(answer: Promise<T>): Promise<T> {
  try {
    return await answer;
  } catch (error) {
    throw new Error(`a call rejects instead of returning a failure (${String(error)})`);
  }
}

function found<T>(answer: LookUp<T>, what: string): T {
  if (answer.type === 'found') return answer.value;
  throw new Error(`${what}: ${answer.type}${answer.type === 'failed' ? `, ${answer.reason}` : ''}`);
}

function checkType(result: CreationResult, wanted: CreationResult['type'], what: string): void {
  const reason = result.type === 'done' ? '' : `, ${result.reason}`;
  check(result.type === wanted, `${what} is ${result.type}${reason}, not ${wanted}`);
}

function partitions(...indices: readonly number[]): string[] {
  return indices.map((index) => `orders-partition-${index}`);
}

/** Formats an object as JSON, with its properties sorted by name. */
function textOf(values: Readonly<Record<string, unknown>>): string {
  return JSON.stringify(Object.entries(values).sort(([a], [b]) => (a < b ? -1 : 1)));
}

function starts(segments: readonly ListedSegment[]): string {
  const sorted = segments.map(({ start }) => start).sort((a, b) => a - b);
  return sorted.join();
}
