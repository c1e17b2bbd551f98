// One line for each pair of clusters with a catch-up.
const CATCH_UP_LIMITS = {
  link: 'the link or the destination',
  rate: 'the setting rate',
  memory: 'the memory budget',
  rebatching: 'the budget for re-batching',
  cpu: 'the CPU',
  source: 'the source',
};

function catchUpList({ catchUps = [] }) {
  if (catchUps.length === 0) return undefined;
  return el('ul', { class: 'members', 'data-key': 'catch-ups', 'aria-label': 'catch-ups' },
    catchUps.map((one) => el('li', {}, el('b', {}, `Catch-up ${one.from} → ${one.to}`), `: ${catchUpText(one)}`)),
  );
}

function catchUpText({ backlog, backlogBytes, bytesPerSecond, remainingMs, limitedBy }) {
  const size = backlogBytes === undefined ? '' : ` (about ${bytes(backlogBytes)})`;
  const end = remainingMs === undefined ? 'the backlog does not shrink' : `about ${duration(remainingMs)} to go`;
  return [
    backlog === undefined ? 'backlog unknown' : `${plural(backlog, 'entry', 'entries')} left${size}`,
    bytesPerSecond === undefined ? 'rate not measured yet' : `${bytes(bytesPerSecond)}/s`,
    ...(backlog === undefined || bytesPerSecond === undefined ? [] : [end]),
    `limited by ${CATCH_UP_LIMITS[limitedBy] ?? limitedBy}`,
  ].join(', ');
}
