/** Acceptance suite for `LinkCursors`. Pass `it` or `test`, and a `setup` that creates an empty store for each test. */

import { checkEqual, type RegisterTest, type SuiteSetup, testsOf } from '../../testing/suite/index.js';
import type { LinkCursors } from '../ports/index.js';

/** What `testLinkCursors` needs for one test. */
export interface LinkCursorsSetup extends SuiteSetup {
  readonly cursors: LinkCursors;
  /** Opens the same store again, as the next owner of the partitions would after a crash of this process. */
  reopen(): Promise<LinkCursors> | LinkCursors;
}

/** Creates an empty store for one test of `testLinkCursors`. */
export type LinkCursorsFactory = () => Promise<LinkCursorsSetup> | LinkCursorsSetup;

type Place = readonly [child: string, attachEpoch: number, partition: number];

/** Similar names and numbers, which collide if a store concatenates them into a key without a separator. */
const PLACES: readonly [Place, ...Place[]] = [
  ['copy', 1, 0],
  ['copy', 1, 1],
  ['copy', 2, 0],
  ['copy', 11, 0],
  ['copy', 1, 10],
  ['copy-1', 1, 0],
  ['copy-1', 0, 1],
  ['copy.1', 1, 0],
  ['copy_1', Number.MAX_SAFE_INTEGER, 0],
];

/** Registers the acceptance tests of `LinkCursors`. */
export function testLinkCursors(setup: LinkCursorsFactory, test: RegisterTest): void {
  const it = testsOf('LinkCursors', setup, test);
  const verify = async (cursors: LinkCursors, offsets: readonly (number | undefined)[], who: string) => {
    for (const [at, place] of PLACES.entries()) {
      checkEqual(await cursors.read(...place), offsets[at], `the offset of cursor ${place.join('/')} for ${who}`);
    }
  };

  it('read() returns the last offset that was written for the same link, attach epoch and partition, if there is one', async ({
    cursors,
    reopen,
  }) => {
    const offsets: number[] = [];
    await verify(cursors, offsets, 'the first owner');
    for (const [offset, place] of PLACES.entries()) {
      await cursors.write(...place, offset);
      offsets.push(offset);
      await verify(cursors, offsets, 'the first owner');
    }
    for (const offset of [Number.MAX_SAFE_INTEGER, 3]) {
      await cursors.write(...PLACES[0], offset);
      offsets[0] = offset;
      await verify(cursors, offsets, 'the first owner');
      await verify(await reopen(), offsets, 'the next owner');
    }
  });

  it('concurrent writes of different offsets are all stored', async ({ cursors, reopen }) => {
    await Promise.all(PLACES.map((place, offset) => cursors.write(...place, offset)));
    await verify(await reopen(), [...PLACES.keys()], 'the next owner after concurrent writes');
  });
}
