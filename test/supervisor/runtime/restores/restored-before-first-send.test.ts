/** A producer without a connection does not notice a restore between the check of its lane and its first send. */
import { mergeSegments } from 'isthmus/core';
import { expect, it } from 'vitest';
import { HIGH, LOW, RestoreStage } from './restore-stage.js';
import { withoutConnection } from './without-connection.js';

it.for([
  { first: 'send', parent: LOW, earlier: [], child: LOW },
  { first: 'send to another segment of the remote', parent: HIGH, earlier: [LOW], child: HIGH },
])(
  'the copy of a parent is sent again if the remote is restored just before the first $first of its child',
  async ({ parent, earlier, child }) => {
    const stage = new RestoreStage();
    const restore = stage.backUp('remote');
    const due: (() => void)[] = [];
    stage.start({ open: withoutConnection(stage, () => due.pop()?.()) });
    await stage.write(parent);
    stage.split(0, 'source');
    stage.source.change((layout) => mergeSegments(layout, 1, 2, { nowMs: 10_000 }));
    await stage.settle();
    await stage.write(...earlier);
    due.push(restore);
    await stage.write(child);
    await stage.settle();
    expect(stage.copies).toEqual([parent, ...earlier, child].map((_, i) => i));
    expect([new Set(stage.reports), stage.losses]).toEqual([new Set(['remote']), []]);
  },
);
