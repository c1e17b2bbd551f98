/** Draws the rates of the replicators as bars, one group for each load, as an SVG image that is readable on light and dark pages. */
import { type LoadResult, PULSAR } from './contest.js';
import { rateOf } from './table.js';

const WIDTH = 760;
const [LEFT, RIGHT, TOP, BOTTOM] = [220, 250, 10, 40];
/** The height of a bar with its margin, and the space between two groups. */
const [BAR, GAP] = [15, 12];
const GRID_STEP = 20;
const [OURS, THEIRS, GREY] = ['#2f81f7', '#d9822b', '#888'];

export function plotOf(results: readonly LoadResult[]): string {
  const megabytes = ({ drains }: LoadResult['ways'][number]) => (rateOf(drains) ?? 0) / 1e6;
  const steps = Math.ceil(Math.max(...results.flatMap(({ ways }) => ways.map(megabytes))) / GRID_STEP);
  const x = (rate: number) => LEFT + (rate / (steps * GRID_STEP)) * (WIDTH - LEFT - RIGHT);
  const shapes: string[] = [];
  let y = TOP;
  for (const { load, ways } of results) {
    shapes.push(text(LEFT - 10, y + (ways.length * BAR) / 2 + 3, load.name, 'end'));
    for (const way of ways) {
      const [rate, colour] = [megabytes(way), way.name === PULSAR ? THEIRS : OURS];
      shapes.push(
        `<rect x="${LEFT}" y="${y}" width="${(x(rate) - LEFT).toFixed(1)}" height="${BAR - 2}" fill="${colour}"/>`,
        text(x(rate) + 6, y + BAR - 4, `${rate.toFixed(0)}, ${way.name}`, 'start', colour),
      );
      y += BAR;
    }
    y += GAP;
  }
  const grid = Array.from({ length: steps + 1 }, (_, i) => i * GRID_STEP).flatMap((rate) => [
    `<path d="M${x(rate).toFixed(1)} ${TOP}V${y}" stroke="${GREY}" stroke-opacity="0.2"/>`,
    text(x(rate), y + 14, String(rate), 'middle'),
  ]);
  const axis = text(x((steps * GRID_STEP) / 2), y + BOTTOM - 6, 'MB/s', 'middle');
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${y + BOTTOM}" font-family="sans-serif" font-size="12">
<title>MB/s of isthmus and of Pulsar's own replicator, by round trip, number of topics and size of the entries</title>
${[...grid, ...shapes, axis].join('\n')}
</svg>
`;
}

function text(x: number, y: number, content: string, anchor: string, colour = GREY): string {
  return `<text x="${x.toFixed(1)}" y="${y.toFixed(1)}" text-anchor="${anchor}" fill="${colour}">${content}</text>`;
}
