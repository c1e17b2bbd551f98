// One direction.
function directionCard({ topic, lags, audits }, direction) {
  const { from, to, state, failure, counters, segments } = direction;
  const here = (all) => all.filter((one) => one.from === from && one.to === to);
  const total = counters.verbatimEntries + counters.rebatchedEntries;
  const fraction = total === 0 ? 0 : counters.verbatimEntries / total;
  const rate = rates.get(directionKey(topic, direction));
  return el('section', { class: 'direction', 'aria-label': `${from} to ${to}` },
    el('h3', {}, from, el('span', { class: 'arrow', 'aria-label': 'to' }, '→'), to,
      state === 'running' ? undefined : chip(state, 'warn'),
      el('span', { class: 'tail num' }, rate === undefined ? '' : `${count(rate.entries)} entries/s, ${bytes(rate.bytes)}/s`)),
    failure === undefined ? undefined : el('p', { class: 'failure' }, `does not continue: ${failure}`),
    el('div', { class: 'paths', role: 'img', 'aria-label': total === 0 ? 'nothing replicated yet' : `${Math.round(fraction * 100)} % verbatim, the rest re-batched` },
      total === 0 ? [] : [el('span', { class: 'verbatim', style: { width: `${fraction * 100}%` } }), el('span', { class: 'rebatched', style: { width: `${(1 - fraction) * 100}%` } })]),
    figures(direction, here(lags), here(audits)),
    segments.length === 0 ? undefined : segmentTable(direction),
  );
}

function figures({ counters, backlog, pinnedSegments, segments }, lags, audits) {
  const { replicated = 0, marker = 0, ...skipped } = counters.skipped;
  const known = segments.filter((segment) => segment.backlog !== undefined).length;
  const counted = (counts, none = 'none') => [count(entriesOf(counts)), reasons(counts) || none];
  return el('dl', { class: 'figures' },
    figure('Verbatim', count(counters.verbatimEntries), bytes(counters.verbatimBytes)),
    figure('Re-batched', count(counters.rebatchedEntries), `${plural(counters.parts, 'part')}, ${bytes(counters.rebatchedBytes)}`),
    figure('Lag', lagText(longestLag(lags)), STATES[stateOf(lags)][0]),
    figure('Backlog', backlog === undefined ? '–' : count(backlog), known === segments.length ? `in ${plural(known, 'segment')}` : `known for ${known} of ${plural(segments.length, 'segment')}`),
    figure('Duplicates', ...counted(counters.duplicates)),
    figure('Skipped', ...counted(skipped)),
    replicated + marker === 0 ? undefined : figure('Nothing to send', count(replicated + marker), 'copies from other clusters, markers'),
    figure('Held', ...counted(counters.held)),
    audits.map((audit) => figure('Verified up to', verifiedText([audit]), audit.difference ?? audit.unverified ?? audit.failure ?? plural(audit.compared ?? 0, 'message'))),
    counters.foundStored === 0 ? undefined : figure('Found stored', count(counters.foundStored), 'not sent again'),
    counters.chunksGivenUp === 0 ? undefined : figure('Chunks given up', count(counters.chunksGivenUp), 'incomplete messages'),
    counters.lostAtSource === 0 ? undefined : figure('Lost at source', plural(counters.lostAtSource, 'time'), 'deleted before it was replicated'),
    pinnedSegments.length === 0 ? undefined : figure('Kept sealed', count(pinnedSegments.length), `segment ${pinnedSegments.slice(0, 8).join(', ')}${pinnedSegments.length > 8 ? ' …' : ''}`),
  );
}

function figure(name, value, more) {
  return el('div', {}, el('dt', {}, name), el('dd', {}, value, el('small', { class: 'more' }, more)));
}

function segmentTable({ from, to, segments }) {
  const rows = [...segments].sort((x, y) => urgency(x) - urgency(y) || x.segmentId - y.segmentId);
  return el('div', { class: 'scroll', tabindex: '0', role: 'region', 'aria-label': `segments ${from} to ${to}` },
    el('table', {},
      el('thead', {}, el('tr', {}, ['Segment', 'Process', 'Backlog', 'Lag', 'Waits for'].map((name) => el('th', { scope: 'col' }, name)))),
      el('tbody', {}, rows.map(segmentRow)),
    ),
  );
}

function segmentRow(line) {
  const { segmentId, state, process = '–', needsOperator, backlog, lagMs, waitingFor, remedy, held, settled, readBackEntries, lanes } = line;
  const sending = sum(lanes.map(({ inFlight }) => inFlight));
  const failing = lanes.filter(({ failure }) => failure !== undefined).map((lane) => `remote segment ${lane.segmentId}: ${lane.failure}`);
  const more = [
    ...(sending === 0 ? [] : [`${count(sending)} in flight`]),
    ...(readBackEntries === undefined ? [] : [`reading back, ${count(readBackEntries)} entries so far`]),
    ...failing.filter((text) => text !== waitingFor),
    ...(held === undefined ? [] : [`at ${held.position}`]),
  ];
  return el('tr', { class: needsOperator ? 'stuck' : undefined, 'data-segment': segmentId, title: settled === undefined ? undefined : `settled up to ${settled}` },
    el('td', {}, segmentId, needsOperator ? el('span', { class: 'why' }, ' !') : undefined),
    el('td', { title: process }, process),
    el('td', {}, backlog === undefined ? '–' : count(backlog)),
    el('td', {}, lagText(lagMs)),
    el('td', {},
      el('span', { class: 'why' }, state === 'drained' ? 'nothing: it is drained' : waitingFor),
      more.length === 0 ? undefined : el('span', { class: 'soft' }, ` (${more.join('; ')})`),
      remedy === undefined ? undefined : remedyOf(remedy)),
  );
}
