// One topic.
function topicDetail(row) {
  const { line } = row;
  if (line === undefined) return el('p', { class: 'empty' }, row.lags.length === 0 && row.audits.length > 0 ? 'A classic topic.' : 'The replication of this topic has not started.');
  if (line.isAsleep) return el('p', { class: 'empty' }, 'This topic sleeps. Its next message wakes it.');
  if (line.isClassic) return el('div', { class: 'body' }, replicatorTable(row) ?? el('p', { class: 'empty' }, 'No replicator of this classic topic is known.'), subscriptionTable(line), remarks(line));
  return el('div', { class: 'body' },
    line.move ? [] : layouts(line),
    subscriptionTable(line),
    remarks(line),
    peers(line),
    el('div', { class: 'directions' }, line.directions.map((direction) => directionCard(row, direction))),
  );
}

function layoutsText(convergence) {
  if (convergence.state === 'converged') return '= equal';
  return convergence.state === 'unknown' ? 'not compared' : `≠ on ${plural(differing(convergence).length, 'range')}`;
}

function differing(convergence) {
  return (convergence.ranges ?? []).filter(({ same }) => !same);
}

function layouts({ clusters, convergence, directions }) {
  return el('div', { class: 'layouts' },
    el('div', { class: 'name' }),
    el('ol', { class: 'ring axis mono', 'aria-hidden': 'true' }, [0, 0x4000, 0x8000, 0xc000, 0xffff].map((hash) => el('li', { style: { left: `${(hash / 0xffff) * 100}%` } }, hex(hash)))),
    clusters.flatMap((cluster, i) => [
      ...(i === 0 ? [] : [el('div', { class: 'name' }), band(convergence)]),
      ...clusterRow(cluster, convergence, directions),
    ]),
  );
}

function clusterRow(cluster, convergence, directions) {
  const { term, leader, epoch, changing, segments } = cluster;
  // A segment has a line for each destination. The last one in the list counts.
  const sent = directions.filter(({ from }) => from === cluster.cluster).flatMap((direction) => direction.segments);
  const lines = new Map(sent.sort((x, y) => urgency(y) - urgency(x) || (x.backlog ?? 0) - (y.backlog ?? 0)).map((line) => [line.segmentId, line]));
  const facts = [
    epoch === undefined ? 'layout not known yet' : `epoch ${epoch}`,
    leader === undefined ? 'no leader' : `led by ${leader}, term ${term}`,
    ...(changing ? ['changing'] : []),
  ];
  const active = segments.filter(({ state }) => state === 'active').sort((x, y) => x.range.start - y.range.start);
  const sealed = packed(segments.filter(({ state }) => state === 'sealed'));
  const differs = ({ start, end }) => differing(convergence).some((range) => range.start <= start && end <= range.end);
  return [
    el('div', { class: 'name' }, el('b', {}, cluster.cluster), el('small', {}, facts.join(' · '))),
    el('div', {},
      el('ol', { class: 'ring active', 'aria-label': `active segments of ${cluster.cluster}` }, active.map((segment) => activeBar(segment, lines.get(segment.segmentId), differs(segment.range)))),
      sealed.map((row) => el('ol', { class: 'ring sealed', 'aria-label': `sealed segments of ${cluster.cluster}` }, row.map((segment) => sealedBar(segment, lines.get(segment.segmentId))))),
    ),
  ];
}

// The ranges of sealed segments can overlap. Each segment goes into the first row with free space, newest first.
function packed(segments) {
  const rows = [];
  for (const segment of [...segments].sort((x, y) => y.segmentId - x.segmentId)) {
    const row = rows.find((others) => others.every(({ range }) => range.end < segment.range.start || segment.range.end < range.start));
    if (row === undefined) rows.push([segment]);
    else row.push(segment);
  }
  return rows.map((row) => row.sort((x, y) => x.range.start - y.range.start));
}

function activeBar(segment, line, differs) {
  const { segmentId, range, bucketSplits, isLegacy } = segment;
  const buckets = plural(bucketSplits.length + 1, 'bucket');
  const words = [`segment ${segmentId}`, rangeText(range), buckets, ...(isLegacy ? ['from a classic topic'] : []), ...(differs ? ['differs from another cluster'] : []), ...waits(line)];
  return el('li', { class: differs ? 'seg differs' : 'seg', style: place(range), title: words.join(', '), 'aria-label': words.join(', '), 'data-segment': segmentId },
    el('div', { class: bucketSplits.length > 15 ? 'dense' : undefined },
      el('div', { class: 'label' }, alarm(line), el('b', {}, segmentId), el('span', { class: 'mono' }, isLegacy ? 'classic' : rangeText(range))),
      bucketSplits.length > 63 ? [] : bucketSplits.map((split) => el('i', { style: { left: `${(split / RING) * 100}%` } })),
    ),
  );
}

function sealedBar({ segmentId, range }, line) {
  const isDone = line === undefined || line.state === 'drained';
  const rest = isDone ? 'drained' : line.backlog === undefined ? 'draining' : `${count(line.backlog)} left`;
  const words = [`sealed segment ${segmentId}`, rangeText(range), rest, ...(isDone ? [] : waits(line))];
  return el('li', { class: isDone ? 'seg done' : 'seg', style: place(range), title: words.join(', '), 'aria-label': words.join(', '), 'data-segment': segmentId },
    el('div', {}, el('div', { class: 'label' }, alarm(line), el('span', {}, el('b', {}, segmentId), el('span', { class: 'rest' }, rest)))),
  );
}

// The most urgent segments have the lowest number.
const urgency = ({ needsOperator, state }) => (needsOperator ? 0 : state === 'drained' ? 2 : 1);
const waits = (line) => (line === undefined || line.state === 'drained' ? [] : [`waits for ${line.waitingFor}`]);
const alarm = (line) => (line?.needsOperator ? el('span', { class: 'alarm' }, '!') : undefined);

function band(convergence) {
  const ranges = convergence.state === 'converged' ? [{ start: 0, end: 0xffff, same: true }] : (convergence.ranges ?? []);
  return el('ol', { class: 'ring band', 'aria-label': 'where the layouts are the same' },
    ranges.map((range) => {
      const words = `${rangeText(range)} ${range.same ? 'is the same' : 'differs'}`;
      return el('li', { class: range.same ? 'same' : 'differs', style: place(range), title: words, 'aria-label': words }, range.same ? '=' : '≠');
    }),
  );
}

function remarks(line) {
  const { subscriptions, convergence, clusters, isClassic } = line;
  const notes = clusters.flatMap(({ cluster, notes }) => notes.map((note) => `${cluster}: ${note}`));
  for (const { subscription, to, failure, advice, commandLine } of subscriptions) {
    if (failure !== undefined) notes.push(`subscription ${subscription} on ${to} is not up to date: ${failure}`);
    if (advice !== undefined) notes.push([`subscription ${subscription} on ${to}. `, remedyOf(advice.remedy, commandLine)]);
  }
  for (const name of unsyncedOf(line)) notes.push(`subscription ${name} is not synced until its active cluster is known`);
  if (convergence.state === 'unknown' && !isClassic) notes.unshift(convergence.reason);
  return el('ul', { class: 'differences', 'aria-label': 'differences and remarks' },
    differing(convergence).map((range) => el('li', {}, el('span', { class: 'mono' }, rangeText(range)), ` ${range.difference}`)),
    notes.map((note) => el('li', { class: 'note' }, note)),
  );
}

// What each cluster knows about the layouts of the others.
function peers({ clusters }) {
  const lines = clusters.flatMap(({ cluster, peers }) => peers.map((peer) => ({ ...peer, cluster, peer: peer.cluster })));
  if (lines.length === 0) return undefined;
  return el('dl', { class: 'figures', 'aria-label': 'layouts that the clusters received from each other' },
    lines.map(({ cluster, peer, ageMs, lagMs }) => figure(`${peer} as seen by ${cluster}`, ageMs === undefined ? 'not yet' : `${duration(ageMs)} ago`, lagMs === undefined ? 'layouts never differed' : `layouts differed for ${duration(lagMs)}`)),
  );
}
