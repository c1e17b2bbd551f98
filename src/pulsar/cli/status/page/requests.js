// Requests the status again and again, and shows its age.
let latest;
let asked = 0;
let answered = 0;
let everyMs = EVERY_MS;
let receivedAt;
let goneSince;
let goneWhy = '';

async function ask() {
  if (document.visibilityState === 'hidden') return;
  const number = ++asked;
  try {
    const page = new URLSearchParams({ limit: rowLimit, search: filter.value.replace('topic://', '') });
    const answer = await fetch(`status.json?${page}`, { cache: 'no-store', signal: AbortSignal.timeout(TIMEOUT_MS) });
    if (!answer.ok) throw new Error(`it answers ${answer.status}: ${(await answer.text()).slice(0, 200)}`);
    const status = await answer.json();
    // An earlier request can be answered after a later one.
    if (number < answered) return;
    answered = number;
    show(status);
    receivedAt = Date.now();
    goneSince = undefined;
  } catch (error) {
    goneSince ??= Date.now();
    goneWhy = error.name === 'TimeoutError' ? `no answer within ${TIMEOUT_MS / 1000} s` : error instanceof TypeError ? 'no connection' : error.message;
  }
  tell();
}

function show(answer) {
  const status = withoutSilentStandbys({ audits: [], ...answer });
  latest = { status, rows: topicRows(status) };
  everyMs = Math.max(EVERY_MS, MS_PER_TOPIC * status.topics.length);
  takeRates(status);
  takeSample(status, latest.rows);
  document.getElementById('process').textContent = status.process;
  document.title = `${titleOf(status)} · ${status.process} · isthmus`;
  draw();
}

function draw() {
  if (latest === undefined) return;
  const { status, rows } = latest;
  const members = el('ul', { class: 'members', 'aria-label': 'processes that share the topics' }, status.members.map(member));
  patch(document.getElementById('view'), el('div', {}, verdictLine(status, rows), outageList(status), problemList(status), catchUpList(status), cutoverList(status), tiles(status), members));
  patch(document.getElementById('topics'), el('div', {}, topicTable(rows, status.totals)));
}

function tell() {
  const now = Date.now();
  const age = receivedAt === undefined ? 'no figures yet' : now - receivedAt < everyMs + 1500 ? 'live' : `figures are ${duration(now - receivedAt)} old`;
  document.getElementById('age').textContent = age;
  const gone = document.getElementById('gone');
  gone.hidden = goneSince === undefined;
  document.body.classList.toggle('stale', goneSince !== undefined);
  if (goneSince === undefined) return;
  const since = receivedAt === undefined ? 'The program has not answered yet' : 'The program does not answer any more';
  const text = `${since} (${goneWhy}). ${receivedAt === undefined ? '' : 'This page shows its last answer.'}`;
  if (gone.textContent !== text) gone.textContent = text;
}

async function run() {
  for (;;) {
    await ask();
    await new Promise((resolve) => setTimeout(resolve, everyMs));
  }
}

document.addEventListener('click', ({ target }) => {
  const { toggle, find, expand, more } = target.dataset ?? {};
  if (toggle !== undefined) opened.set(toggle, target.getAttribute('aria-expanded') === 'false');
  else if (expand !== undefined) expandedCodes.add(expand);
  else if (more !== undefined) rowLimit += 5 * ROWS;
  else if (find !== undefined) {
    opened.set(find, true);
    filter.value = find;
    filterChanged();
    filter.scrollIntoView();
  } else return;
  draw();
});

// The address has the filter, so that a link can lead to a topic.
function filterChanged() {
  history.replaceState(null, '', `#${new URLSearchParams(filter.value === '' ? {} : { filter: filter.value })}`);
  rowLimit = ROWS;
  draw();
}

filter.value = new URLSearchParams(location.hash.slice(1)).get('filter') ?? '';
filter.addEventListener('input', filterChanged);
setInterval(tell, 1000);
document.addEventListener('visibilitychange', ask);
void run();
