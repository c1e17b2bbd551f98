/** Notices that a topic was deleted and created again, on clusters that do not report this. */

import type { Layout } from '../../../modules/layout/index.js';
import { layoutVerdict } from '../../core/replication/index.js';
import type { LayoutHost } from '../../ports/index.js';

/**
 * Wraps a host, and calls `onRecreated` when it gives a layout of another topic than before. A controller cannot notice this
 * itself if the new layout has the same epoch as the old one.
 */
export function noticingRecreation(host: LayoutHost, onRecreated: () => void): LayoutHost {
  const { store } = host;
  let known: Layout | undefined;
  const see = (layout: Layout) => {
    if (layoutVerdict(layout, known).answer === 'new') onRecreated();
    known = layout;
    return layout;
  };
  const noticing = {
    load: async () => see(await store.load()),
    async *watch(signal: AbortSignal) {
      for await (const layout of store.watch(signal)) yield see(layout);
    },
    ...('commit' in store ? { commit: store.commit.bind(store) } : {}),
  };
  // The wrapper has `commit` exactly if the store has it.
  return { store: noticing, segments: host.segments } as LayoutHost;
}
