// For each cluster that does not answer: what only it has, and the next steps.
function outageList({ outages = [], atMs }) {
  return outages.map(({ cluster, sinceMs, report }) =>
    el('section', { class: 'card problems bad outage', 'data-key': `outage ${cluster}`, 'aria-label': `outage of ${cluster}` },
      el('h2', {}, `${cluster} has not answered since ${timeText(sinceMs)} (${duration(atMs - sinceMs)})`),
      report === undefined ? undefined : outageReport(cluster, report),
    ),
  );
}

function outageReport(cluster, { summary, rows, rest, standbys, steps }) {
  const key = `outage ${cluster}`;
  const shown = expandedCodes.has(key) ? rows : rows.slice(0, FEW_TOPICS);
  const cells = ({ name, amount, completeBeforeMs }) => [name, amount, completeBeforeMs === undefined ? 'unknown' : timeText(completeBeforeMs)];
  const more = [el('button', { class: 'link', 'data-expand': key }, `Show ${count(rows.length - shown.length)} more`), '', ''];
  return [
    el('p', {}, summary),
    plainTable(`what only ${cluster} has`, ['Topic', 'Not replicated', 'Replicated up to'], [...shown.map(cells), ...(shown.length < rows.length ? [more] : []), ...rest.map(cells)]),
    plainTable(`the standbys of ${cluster}`, ['Standby', 'Last known state'], standbys.map(({ name, isSafe, state }) => [chip(name, isSafe ? 'good' : 'warn'), state])),
    el('h3', {}, 'What to do'),
    el('ol', {}, steps.map(({ remedy, commandLine }) => el('li', {}, remedy, commandLine === undefined ? undefined : [': ', el('code', { class: 'mono' }, commandLine)]))),
  ];
}

// A failover to a silent cluster is not possible, so its figures would mislead.
function withoutSilentStandbys(status) {
  const isSilent = ({ to }) => status.outages?.some(({ cluster }) => cluster === to);
  const blank = ({ subscription, from, to }) => ({ subscription, from, to, state: 'no answer', failure: `${to} does not answer` });
  return { ...status, topics: status.topics.map((topic) => ({ ...topic, subscriptions: topic.subscriptions.map((line) => (isSilent(line) ? blank(line) : line)) })) };
}
