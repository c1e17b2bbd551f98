/** The last known figures of the other clusters: one compressed record for each, with all its topics. */
import { gunzipSync, gzipSync } from 'node:zlib';
import { record, text, versioned } from '../../../supervisor/core/forms/index.js';
import {
  countFigures,
  LAST_FIGURES,
  type LastFigures,
  NO_FIGURES,
  worseHalf,
} from '../../../supervisor/core/health/index.js';
import { CLUSTER_ROLES } from '../../../supervisor/core/subscriptions/index.js';
import type { CursorWrite } from '../../../supervisor/ports/index.js';
import type { FigureStore } from '../../../supervisor/ports/private/index.js';
import type { StateFold } from './fold.js';
import type { StateLog } from './log.js';
import { figuresKey } from './records.js';

const WHAT = 'the last known figures in the state topic';
const RECORD = versioned(WHAT, 1, record<{ gzip: string }>({ gzip: text }));

/** A record above the brokers' limit would end the connection that also stores the cursors. */
const MAX_BYTES = 512 * 1024;

export class StateFigures implements FigureStore {
  /** By source cluster. It outlasts a replay of the state topic. */
  private readonly parsed = new Map<string, { readonly value: unknown; readonly figures: LastFigures }>();

  constructor(
    private readonly log: StateLog<CursorWrite>,
    private readonly fold: StateFold,
  ) {}

  get isCurrent(): boolean {
    return this.log.isFollowing;
  }

  read(from: string): LastFigures {
    const value = this.fold.figures.get(from);
    if (this.isCurrent && value !== this.parsed.get(from)?.value)
      this.parsed.set(from, { value, figures: value === undefined ? NO_FIGURES : parseFigures(value) });
    return this.parsed.get(from)?.figures ?? NO_FIGURES;
  }

  activeClusters(topic: string): ReadonlyMap<string, string> {
    const actives = new Map<string, string>();
    for (const [subscription, value] of this.fold.roles.get(topic) ?? []) {
      const active = activeOf(value);
      if (active !== undefined) actives.set(subscription, active);
    }
    return actives;
  }

  async write(from: string, figures: LastFigures): Promise<void> {
    await this.log.append(figuresKey(from), countFigures(figures) === 0 ? undefined : formatFigures(figures));
  }
}

/** Without a readable role, the status advises the switch, which reports the damage. */
function activeOf(roles: unknown): string | undefined {
  try {
    return CLUSTER_ROLES.parse(roles).active;
  } catch {
    return undefined;
  }
}

export function formatFigures(figures: LastFigures): object {
  const gzip = gzipSync(JSON.stringify(LAST_FIGURES.format(figures))).toString('base64');
  return gzip.length > MAX_BYTES ? formatFigures(worseHalf(figures)) : RECORD.format({ gzip });
}

/** A record that is damaged, or of a later version, counts as none. The status then calls the figures unknown, until new ones replace it. */
export function parseFigures(value: unknown): LastFigures {
  try {
    const json = gunzipSync(Buffer.from(RECORD.parse(value).gzip, 'base64')).toString();
    return LAST_FIGURES.parse(JSON.parse(json), WHAT);
  } catch {
    return NO_FIGURES;
  }
}
