// Formats of numbers, sizes and times.
const numbers = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });
const count = (value) => numbers.format(value);
const plural = (number, one, many = `${one}s`) => `${count(number)} ${number === 1 ? one : many}`;
const hex = (hash) => hash.toString(16).padStart(4, '0');
const rangeText = ({ start, end }) => `${hex(start)}-${hex(end)}`;
const sum = (values) => values.reduce((total, value) => total + value, 0);
// The lag of several directions is 0 only if all of them are up to date.
const longestLag = (lags) => lags.reduce((longest, { lagMs = 0 }) => Math.max(longest, lagMs), 0) || (stateOf(lags) === 'upToDate' ? 0 : undefined);
const STATES = { behind: ['behind', 'warn'], atRisk: ['at risk', 'warn'], unknown: ['lag unknown', 'none'], unchecked: ['not checked', 'none'], upToDate: ['up to date', 'good'] };
const stateOf = (lags) => Object.keys(STATES).find((state) => lags.some((lag) => lag.state === state)) ?? 'unknown';
const chip = (text, tone) => el('span', { class: `chip ${tone}` }, text);
const toneOf = ({ severity }) => (severity === 'critical' ? 'bad' : 'warn');
const lagText = (ms) => (ms === undefined ? '–' : ms === 0 ? 'none' : duration(ms));
// A backlog is 0 only if that of each direction is known.
const backlogText = (lags) => (lags.some(({ backlog }) => backlog > 0) || (lags.length > 0 && lags.every(({ backlog }) => backlog === 0)) ? count(sum(lags.map(({ backlog = 0 }) => backlog))) : '–');
const entriesOf = (counts) => sum(Object.values(counts));

function bytes(value) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit++;
  }
  return `${value >= 100 || unit === 0 ? count(value) : value.toFixed(1)} ${units[unit]}`;
}

function duration(ms) {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ${seconds % 60} s`;
  if (seconds < 86400) return `${Math.floor(seconds / 3600)} h ${Math.floor((seconds % 3600) / 60)} min`;
  return `${Math.floor(seconds / 86400)} d ${Math.floor((seconds % 86400) / 3600)} h`;
}

function reasons(counts) {
  const named = Object.entries(counts).filter(([, times]) => times > 0);
  return named.map(([reason, times]) => `${count(times)} ${reason.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)}`).join(', ');
}

function place({ start, end }) {
  return { left: `${(start / RING) * 100}%`, width: `${((end + 1 - start) / RING) * 100}%` };
}
