/**
 * The tests of `testHost` for seals and merges, on one topic. The calls of a random history never overlap, and few histories send
 * copies again after a merge. These tests also name a duty whose omission a history shows only as a loss or a stall.
 */
import { joinBuffers, writeEntry } from '../../../modules/entry/index.js';
import type { LayoutHost } from '../../../supervisor/ports/index.js';
import type { RegisterTest, StepSetup } from '../../index.js';
import { layoutChanges } from '../../index.js';
import {
  CheckedReader,
  checkInheritedWindows,
  ENDS_EARLY,
  entryOf,
  insist,
  isAtomic,
  mergeUnequalParents,
  PLENTY,
  type Racing,
  raceEachStep,
  storeIn,
  windowUpTo,
} from '../../internal.js';
import { check, checkEqual, currentLayout, type SuiteSetup, skip, testsOf } from '../../suite/index.js';
import { Timeline } from '../timeline.js';
import { HostServer } from './server.js';
import { checkedSetup, type HostFactory, type OpenHost } from './setup.js';

interface Topic extends SuiteSetup, StepSetup {
  readonly server: HostServer;
  /** The only active segment. */
  readonly segmentId: number;
}

/** One of the two ways in which an entry enters a segment. */
interface Writer {
  readonly call: 'append' | 'update';
  readonly duty: number;
  write(host: OpenHost, segmentId: number): Promise<'stored' | 'sealed'>;
  hasWritten(host: OpenHost, segmentId: number): Promise<boolean>;
}

const PRODUCER: Writer = {
  call: 'append',
  duty: 5,
  write(host, segmentId) {
    const message = { partitionKey: 'anna', payload: Uint8Array.of(1) };
    return host.append(
      segmentId,
      joinBuffers(writeEntry([message], { producerName: 'test', publishTimeMs: Date.now() })),
    );
  },
  hasWritten: async (host, segmentId) => (await host.source('west').lastPosition(segmentId)) !== undefined,
};

const REPLICATOR: Writer = {
  call: 'update',
  duty: 2,
  write: ({ copies }, segmentId) => storeIn(copies, segmentId, [entryOf('7:1')], windowUpTo('7:1')),
  hasWritten: async ({ copies }, segmentId) => (await copies.segment(segmentId))?.window.producers.suite !== undefined,
};

const together: Racing = (call, rival) => Promise.all([call(), rival()]);

export function sealTests(setup: HostFactory, test: RegisterTest): void {
  const it = testsOf('Host', () => openTopic(setup), test);

  it('a sealed segment takes no write, also after a restart', async ({ server, segmentId }) => {
    async function expectRefusals(rule: string): Promise<void> {
      for (const { call, write } of [PRODUCER, REPLICATOR])
        checkEqual(
          await server.ask(call, (host) => write(host, segmentId)),
          'sealed',
          `${rule}; the result of \`${call}\``,
        );
    }
    await server.ask('seal', (host) => seal(host, segmentId));
    await expectRefusals('a sealed segment takes a write (duty 5)');
    await server.crash();
    await expectRefusals('a seal does not survive a restart (duty 5)');
  });

  it('a sealed segment is read to its last entry', async ({ server, segmentId, eventually }) => {
    const { host } = server;
    for (const _ of [1, 2, 3]) await PRODUCER.write(host, segmentId);
    await layoutChanges(layoutHostOf(host)).split(segmentId);
    const entries = await new CheckedReader(host.source('west'), eventually).toEnd(segmentId, {
      ...PLENTY,
      maxEntries: 1,
    });
    checkEqual(entries.length, 3, `${ENDS_EARLY} (duty 1); the number of entries`);
  });

  for (const writer of [PRODUCER, REPLICATOR]) {
    for (const first of ['seal', writer.call] as const) {
      const second = first === 'seal' ? writer.call : 'seal';
      const raceSteps = raceEachStep<Topic>(
        (topic, racing) => checkRace(topic, writer, first, racing),
        `\`intercept\` does not see the statements of \`${first}\`, so the calls were only started together`,
      );
      it(`if \`${second}\` begins during \`${first}\`, the entry is stored before the seal, or refused`, async (topic, round): Promise<
        'again' | undefined
      > => {
        if (round > 0) return (await raceSteps(topic, round - 1)) ?? undefined;
        await checkRace(topic, writer, first, together);
        return topic.intercept === undefined ? undefined : 'again';
      });
    }
  }

  it('a merged segment inherits the dedup windows of both parents', async ({ server, segmentId }) => {
    const { host } = server;
    const parents = await mergeUnequalParents(host.copies, segmentId, layoutChanges(layoutHostOf(host)));
    const rule = 'a merged segment does not inherit from both parents, as `inheritedWindow` does (duty 6)';
    await checkInheritedWindows(host.copies, await layoutHostOf(host).store.load(), parents, rule);
  });
}

/** A host may resolve the conflict by failing either call. */
async function checkRace(
  { server, segmentId }: Topic,
  writer: Writer,
  first: 'seal' | Writer['call'],
  racing: Racing,
): Promise<void> {
  let isConfirmed = false;
  let isWrittenAtSeal = false;
  const writing = (): Promise<void> =>
    server.ask(writer.call, async (host) => {
      isConfirmed = (await writer.write(host, segmentId).catch(() => undefined)) === 'stored';
    });
  const sealing = (): Promise<void> =>
    server.ask('seal', async (host) => {
      await insist(() => seal(host, segmentId));
      isWrittenAtSeal = await writer.hasWritten(host, segmentId);
    });
  await (first === 'seal' ? racing(sealing, writing) : racing(writing, sealing));
  const rule = `\`${writer.call}\` stores an entry after \`seal\` has returned: check the seal in the transaction of the write`;
  check(isWrittenAtSeal || !isConfirmed, `${rule} (duty ${writer.duty})`);
}

/** Seals a segment. A host that performs layout changes itself does that only in a split. */
async function seal(host: OpenHost, segmentId: number): Promise<void> {
  const layoutHost = layoutHostOf(host);
  if (isAtomic(layoutHost)) return layoutHost.segments.seal([segmentId]);
  const { type } = await layoutHost.segments.perform({ type: 'split', segmentId });
  checkEqual(type, 'performed', 'a split is not performed');
}

function layoutHostOf(host: OpenHost): LayoutHost {
  return host.layoutHost?.(() => true) ?? skip('the topic has no `layoutHost`, so no segment is sealed');
}

async function openTopic(setup: HostFactory): Promise<Topic> {
  const made = checkedSetup(await setup('east', 1));
  const server = new HostServer('east', made, new Timeline(false));
  async function teardown(): Promise<void> {
    await Promise.allSettled([server.close()]);
    await made.teardown?.();
  }
  try {
    await server.open();
    // Skips the test before a write is under way.
    layoutHostOf(server.host);
    const { active } = await server.ask('layouts', (host) =>
      currentLayout((signal) => host.source('west').layouts(signal)),
    );
    check(active[0] !== undefined, 'a new topic has no active segment');
    return {
      server,
      segmentId: active[0].segmentId,
      patienceMs: server.callLimitMs,
      teardown,
      ...(made.intercept && { intercept: (step) => server.intercept(step) }),
    };
  } catch (error) {
    await teardown();
    throw error;
  }
}
