/**
 * Remembers the sealed remote segments whose windows have shown no entry of one source segment. The checks for a
 * restored source need not ask those again. Only a restore of the remote that changes its layout can add entries to a sealed segment.
 */

import type { RemoteTopicLayout, WatermarkResult } from '../../ports/index.js';

interface Answer {
  /** The layout that showed the seal before the question was asked. */
  readonly layout: RemoteTopicLayout;
  readonly isEmpty: Promise<boolean>;
}

export class EmptyWindows {
  private readonly answers = new Map<number, Answer>();

  constructor(private readonly layout: () => RemoteTopicLayout | undefined) {}

  /** Call this as soon as a watermark is requested. The response replaces the earlier response of that segment. */
  asked(segmentId: number, answer: Promise<WatermarkResult>): void {
    const layout = this.layout();
    if (layout?.segments.get(segmentId)?.state !== 'sealed') return;
    this.answers.set(segmentId, { layout, isEmpty: answer.then(showsNothing, () => false) });
  }

  /** Waits for an answer that is on its way. False if there is none, or the remote has had a new layout since. */
  async has(segmentId: number): Promise<boolean> {
    const answer = this.answers.get(segmentId);
    if (answer === undefined || answer.layout !== this.layout()) return false;
    return (await answer.isEmpty) && answer.layout === this.layout();
  }
}

function showsNothing(result: WatermarkResult): boolean {
  if (result.type !== 'known' || result.last?.position !== undefined) return false;
  return result.watermark === undefined && (result.floors ?? []).length === 0;
}
