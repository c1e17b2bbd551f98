/** Acceptance suite for `RemoteRegistry`. Pass your test runner's `it`, and a `setup` that creates an empty registry. */

import {
  check,
  checkEqual,
  needed,
  type RegisterTest,
  type SuiteSetup,
  testsOf,
  textOfValue,
} from '../../testing/suite/index.js';
import type { LinkWrite, RemoteRegistry, StoredLink, StoredRemote } from '../ports/index.js';

/** What `testRemoteRegistry` needs for one test. */
export interface RemoteRegistrySetup extends SuiteSetup {
  readonly registry: RemoteRegistry;
  /** Stores a remote, as the application would. */
  addRemote(remote: StoredRemote): Promise<void> | void;
  /** Deletes a replication link from the registry under test. Omit this method if your host never deletes links. */
  detach?(child: string): Promise<void> | void;
  /** Reopens the registry on the same stored data, as a new process would after a crash. */
  reopen(): Promise<RemoteRegistry> | RemoteRegistry;
}

/** Creates an empty registry for one test of `testRemoteRegistry`. */
export type RemoteRegistryFactory = () => Promise<RemoteRegistrySetup> | RemoteRegistrySetup;

/** Registers the acceptance tests of a `RemoteRegistry`. */
export function testRemoteRegistry(setup: RemoteRegistryFactory, test: RegisterTest): void {
  const started = async () => {
    const made = await setup();
    const expected = new Expected(made);
    await expected.verify('the start');
    return { ...made, expected };
  };
  const it = testsOf('RemoteRegistry', started, test);

  it('read() returns exactly what was stored, also in the next process, and the version changes with every change', async ({
    expected,
    addRemote,
  }) => {
    await expected.after('a remote', () => addRemote(REMOTE), { remotes: [REMOTE] });
    for (const child of ['copy', 'copy-2']) await expected.attach(child);
    for (const change of changesOf(expected.link('copy'))) await expected.write(change);
  });

  it('a new link is refused if its name is in use, and a change is refused if its link is unknown or was replaced', async ({
    expected,
  }) => {
    await expected.attach('copy');
    await expected.refuse({ type: 'attach', link: { ...linkOf('copy'), topic: 'elsewhere' } });
    const link = expected.link('copy');
    for (const other of [
      { ...link, attachEpoch: link.attachEpoch + 1 },
      { ...link, child: 'copy-2' },
    ]) {
      for (const change of changesOf(other)) await expected.refuse(change);
    }
  });

  it('a link that is deleted and created again has another epoch', async ({ expected, detach }) => {
    await expected.attach('copy');
    const { attachEpoch } = expected.link('copy');
    await expected.after('a delete', () => needed(detach, 'detach')('copy'), { links: [] });
    await expected.attach('copy');
    check(expected.link('copy').attachEpoch !== attachEpoch, 'a new link has the epoch of the previous one');
  });
}

type Contents = Awaited<ReturnType<RemoteRegistry['read']>>;

/** A model of the expected remotes and replication links, compared with the registry after every change. */
class Expected {
  private contents: Contents = { remotes: [], links: [] };
  private readonly versions = new Set<number>();
  private last: { readonly read: Contents; readonly text: string } | undefined;

  constructor(private readonly made: RemoteRegistrySetup) {}

  link(child: string): StoredLink {
    const link = this.contents.links.find((each) => each.child === child);
    check(link !== undefined, `read() does not return the new link ${child}`);
    return link;
  }

  async attach(child: string): Promise<void> {
    const { registry } = this.made;
    const write = () => this.accepted({ type: 'attach', link: linkOf(child) });
    await this.after('an attach', write, async () => {
      const { attachEpoch = -1 } = (await registry.read()).links.find((link) => link.child === child) ?? {};
      return { links: [...this.contents.links, { ...linkOf(child), attachEpoch }] };
    });
  }

  async write(change: Change): Promise<void> {
    const links = this.contents.links.map((link) => (link.child === change.child ? afterChange(link, change) : link));
    await this.after(`a ${change.type}`, () => this.accepted(change), { links });
  }

  async refuse(change: LinkWrite): Promise<void> {
    const { type } = await this.made.registry.write(change).catch(() => ({ type: 'an error' }));
    checkEqual(type, 'refused', `the answer to an invalid ${change.type}`);
    await this.verify(`a refused ${change.type}`);
  }

  async after(
    what: string,
    change: () => Promise<void> | void,
    changed: Partial<Contents> | (() => Promise<Partial<Contents>>),
  ): Promise<void> {
    const { registry } = this.made;
    this.versions.add(registry.version());
    await change();
    check(
      !this.versions.has(registry.version()),
      `the version does not change with ${what}, or returns to an old value`,
    );
    this.contents = { ...this.contents, ...(typeof changed === 'function' ? await changed() : changed) };
    await this.verify(what);
  }

  async verify(after: string): Promise<void> {
    const { registry, reopen } = this.made;
    const { last } = this;
    check(last === undefined || textOfValue(last.read) === last.text, `${after} changes objects that read() returned`);
    const version = registry.version();
    const read = await registry.read();
    checkEqual(registry.version(), version, 'the version after read(), which changes nothing');
    this.last = { read, text: textOfValue(read) };
    checkEqual(sorted(read), sorted(this.contents), `the metadata after ${after}`);
    checkEqual(sorted(await (await reopen()).read()), sorted(this.contents), `the next process after ${after}`);
  }

  private async accepted(change: LinkWrite): Promise<void> {
    checkEqual(await this.made.registry.write(change), { type: 'written' }, `the answer to a valid ${change.type}`);
  }
}

function sorted({ remotes, links }: Contents): Contents {
  return { remotes, links: [...links].sort((a, b) => (a.child < b.child ? -1 : 1)) };
}

const REMOTE: StoredRemote = {
  binding: {
    name: 'b',
    id: '00000000000000b1',
    url: 'https://b.example:8443/eu',
    username: 'replicator',
    trustAnchor: 'system',
  },
  credentialVersion: 3,
  envelope: { v: 1, kv: '00000000000000c1', ct: 'c2VhbGVkLCBidXQgdG8gbm8ga2V5' },
  revision: 12,
  passwordSetMs: 1_700_000_000_000,
  caPem: '-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n',
  limits: {
    maxInFlight: 256,
    requestTimeoutMs: 120_000,
    checkIntervalMs: 10_001,
    compression: 'zstd',
    idleConnTimeoutMs: 300_000,
    connMaxAgeMs: 3_600_000,
  },
};

function linkOf(child: string): Omit<StoredLink, 'attachEpoch'> {
  return {
    parent: 'orders',
    child,
    remote: 'b',
    topic: 'orders-there',
    targetId: '00000000000000aa',
    queues: 8,
    paused: false,
    skips: [],
    startOffsets: [0, 7, Number.MAX_SAFE_INTEGER],
    retentionMs: 172_800_000,
    delayMs: 5_000,
  };
}

type Change = Exclude<LinkWrite, { readonly type: 'attach' }>;

function changesOf({ child, attachEpoch }: StoredLink): readonly Change[] {
  const link = { child, attachEpoch };
  return [
    { type: 'pause', ...link, reason: 'an operator' },
    { type: 'skip', ...link, skip: { partition: 2, offset: 41 } },
    { type: 'resume', ...link, targetId: '00000000000000ab' },
    { type: 'skip', ...link, skip: { partition: 0, offset: Number.MAX_SAFE_INTEGER } },
  ];
}

function afterChange(link: StoredLink, change: Change): StoredLink {
  if (change.type === 'pause') return { ...link, paused: true };
  if (change.type === 'resume') return { ...link, paused: false, targetId: change.targetId };
  return { ...link, skips: [...link.skips, change.skip] };
}
