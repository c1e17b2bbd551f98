/** The kinds of courses. Each gives its events a weight. */
const ALWAYS = {
  produce: 30,
  read: 24,
  move: 6,
  joinOldToken: 2,
  takeToken: 1,
  changeLayout: 4,
  troubleNetwork: 5,
  deliverLate: 3,
  restart: 1.5,
  beginLife: 2,
  sendCopies: 6,
};
const RETENTION = { retain: 12, catchUp: 3 };
const FAILOVERS = { keepReplica: 8, failOver: 3, lose: 1, removeLost: 1 };
const RESTORES = { restore: 1, rebuild: 0.6, rebuildByTheBook: 0.5 };
const HARSH = { deleteEarly: 4, joinAtLatest: 3, giveUpGaps: 1 };
const OTHERS = { rewind: 1, follow: 10, changeRule: 5, failOverBehind: 2, clone: 1 };

export type EventName = keyof (typeof ALWAYS &
  typeof RETENTION &
  typeof FAILOVERS &
  typeof RESTORES &
  typeof HARSH &
  typeof OTHERS);
export type Weights = Readonly<Partial<Record<EventName, number>>>;

const { rewind, follow, changeRule, failOverBehind, clone } = OTHERS;

export const KINDS = {
  healthy: { ...ALWAYS, ...RETENTION },
  followed: { ...ALWAYS, ...RETENTION, follow },
  keeping: { ...ALWAYS, ...FAILOVERS, ...RESTORES, rewind },
  harsh: { ...ALWAYS, ...FAILOVERS, ...RESTORES, ...RETENTION, ...HARSH },
  resident: { ...ALWAYS, ...FAILOVERS, ...RESTORES, changeRule },
  forks: { ...ALWAYS, ...FAILOVERS, failOverBehind, clone },
} satisfies Record<string, Weights>;

export type Kind = keyof typeof KINDS;

export function kindOf(seed: number): Kind {
  const kinds = Object.keys(KINDS) as Kind[];
  return kinds[seed % kinds.length] as Kind;
}
