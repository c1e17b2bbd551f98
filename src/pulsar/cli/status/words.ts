export function plural(number: number, one: string, many = `${one}s`): string {
  return `${number.toLocaleString('en-US')} ${number === 1 ? one : many}`;
}

export function duration(ms: number): string {
  const seconds = Math.round(ms / 1000);
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3_600) return `${Math.floor(seconds / 60)} min ${seconds % 60} s`;
  return `${Math.floor(seconds / 3_600)} h ${Math.floor((seconds % 3_600) / 60)} min`;
}

export function timeText(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 19)}Z`;
}

/** Removes control characters except line breaks, because they could move the cursor of the terminal. */
export function printable(text: string): string {
  return text.replace(/[^\P{Cc}\n]+/gu, ' ');
}

export const CLASSIC_TEXT = 'classic topic';

/** Pads all cells except the last of each row. */
export function aligned(table: readonly (readonly string[])[]): readonly string[] {
  const widths = table[0]?.map((_, i) => table.reduce((width, cells) => Math.max(width, cells[i]?.length ?? 0), 0));
  return table.map((cells) =>
    cells.map((cell, i) => (i < cells.length - 1 ? cell.padEnd(widths?.[i] ?? 0) : cell)).join('  '),
  );
}
