/** Formats the lines of both tables. */

const CELL_WIDTH = 11;

/** A figure that is unknown leaves its cell empty. */
export function lineOf(title: string, titleWidth: number, cells: readonly (string | number)[]): string {
  const texts = cells.map((cell) => (typeof cell === 'string' ? cell : textOf(cell)));
  return (title.padEnd(titleWidth) + texts.map((text) => text.padStart(CELL_WIDTH)).join('')).trimEnd();
}

/** The highest figure of the rounds, divided by the lowest. */
export function spreadOf(figures: readonly number[]): number {
  return Math.max(...figures) / Math.min(...figures);
}

function textOf(figure: number): string {
  if (!Number.isFinite(figure)) return '';
  return figure >= 100 ? figure.toFixed(0) : figure.toPrecision(3);
}
