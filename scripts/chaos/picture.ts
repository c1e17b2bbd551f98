/** Draws a fault run as SVG: the delay of the copies over time, and below it the faults. */
import type { Outcome } from './faults.js';
import { type History, originOf } from './history.js';
import { ALL_KINDS, CLUSTERS } from './schedule.js';

const COLOURS: Readonly<Record<string, string>> = { a: '#0072b2', b: '#d55e00', c: '#009e73' };
const [WIDTH, LEFT, RIGHT, TOP, PLOT_HEIGHT, ROW_HEIGHT] = [960, 130, 20, 50, 220, 18];
/** The logarithmic axis of the delay, in seconds. */
const DELAYS = [0.1, 1, 10, 100, 1_000] as const;

/** For each second since `beginMs`, the longest time that a message written in it took until it was read on `destination`. */
export function delaysTo(history: History, destination: string, beginMs: number): Map<number, number> {
  const delays = new Map<number, number>();
  for (const one of history.of('stored', destination)) {
    if (originOf(one) === destination || one.writtenMs < beginMs) continue;
    const second = Math.floor((one.writtenMs - beginMs) / 1_000);
    delays.set(second, Math.max(delays.get(second) ?? 0, one.atMs - one.writtenMs));
  }
  return delays;
}

export function drawRun(title: string, history: History, outcomes: readonly Outcome[], beginMs: number): string {
  const series = CLUSTERS.map((cluster) => [...delaysTo(history, cluster, beginMs)]);
  const done = outcomes.filter(({ isDone }) => isDone);
  const secondOf = (ms: number) => (ms - beginMs) / 1_000;
  const seconds = Math.max(1, ...done.map(({ endMs }) => secondOf(endMs)), ...series.flat().map(([second]) => second));
  const x = (second: number) => Math.round(LEFT + (second / seconds) * (WIDTH - LEFT - RIGHT));
  const y = (delay: number) => {
    const decades = Math.log10(Math.max(delay, DELAYS[0]) / DELAYS[0]);
    return Math.round(TOP + PLOT_HEIGHT * (1 - decades / (DELAYS.length - 1)));
  };
  const kinds = ALL_KINDS.filter((kind) => done.some(({ fault }) => fault.kind === kind));
  const rowTop = (row: number) => TOP + PLOT_HEIGHT + 16 + row * ROW_HEIGHT;
  const bottom = rowTop(kinds.length);
  const step = 30 * Math.ceil(seconds / 360);
  const parts = [
    `<rect width="100%" height="100%" fill="white"/>`,
    text(10, 20, 'start', title),
    text(10, 38, 'start', 'longest delay of the copies, by the time at which their messages were written'),
    ...CLUSTERS.map((cluster, i) => text(WIDTH - 290 + i * 90, 38, 'start', `to or on ${cluster}`, COLOURS[cluster])),
    ...DELAYS.map(
      (delay) => rule(LEFT, y(delay), WIDTH - RIGHT, y(delay)) + text(LEFT - 8, y(delay) + 4, 'end', `${delay} s`),
    ),
    ...Array.from({ length: Math.floor(seconds / step) + 1 }, (_, i) => i * step).map(
      (second) => rule(x(second), TOP, x(second), bottom) + text(x(second), bottom + 16, 'middle', `${second} s`),
    ),
    ...CLUSTERS.map((cluster, i) => {
      const dots = series[i]?.map(([second, delayMs]) => `M${x(second)} ${y(delayMs / 1_000)}h0.1`).join('');
      return `<path d="${dots}" stroke="${COLOURS[cluster]}" stroke-width="3" stroke-linecap="round"/>`;
    }),
    ...kinds.map((kind, row) => text(LEFT - 8, rowTop(row) + 11, 'end', kind)),
    ...done.map(({ fault, startMs, endMs, text: description }) => {
      const left = x(secondOf(startMs));
      const top = rowTop(kinds.indexOf(fault.kind)) + 4 * (CLUSTERS as readonly string[]).indexOf(fault.cluster);
      const size = `width="${Math.max(4, x(secondOf(endMs)) - left)}" height="5"`;
      return `<rect x="${left}" y="${top}" ${size} fill="${COLOURS[fault.cluster]}"><title>${escaped(description)}</title></rect>`;
    }),
  ];
  const size = `viewBox="0 0 ${WIDTH} ${bottom + 26}" font-family="sans-serif" font-size="12"`;
  return `<svg xmlns="http://www.w3.org/2000/svg" ${size} role="img">\n<title>${escaped(title)}</title>\n${parts.join('\n')}\n</svg>\n`;
}

function text(x: number, y: number, anchor: string, content: string, colour = '#222'): string {
  return `<text x="${x}" y="${y}" text-anchor="${anchor}" fill="${colour}">${escaped(content)}</text>`;
}

function rule(x1: number, y1: number, x2: number, y2: number): string {
  return `<line x1="${x1}" y1="${y1}" x2="${x2}" y2="${y2}" stroke="#ddd"/>`;
}

function escaped(content: string): string {
  return content.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
}
