/** Prints the story of the demo: a line for each event, the progress below it, and a table at the end. */

const CLEAR_LINE = process.stdout.isTTY ? '\r\x1b[K' : '';

export function tell(event: string): void {
  console.log(`${CLEAR_LINE}${event}`);
}

/** Only a terminal shows the progress, and the next event replaces it. */
export function showProgress(text: string): void {
  if (process.stdout.isTTY) process.stdout.write(`${CLEAR_LINE}   ${text} ...`);
}

export function figure(count: number): string {
  return count.toLocaleString('en');
}

export function printTable(head: readonly string[], rows: readonly (readonly (string | number)[])[]): void {
  const lines = [head, ...rows].map((row) => row.map(String));
  const widths = head.map((_, column) => Math.max(...lines.map((line) => line[column]?.length ?? 0)));
  for (const line of lines) {
    console.log(
      line.map((cell, i) => (i === 0 ? cell.padEnd(widths[i] ?? 0) : cell.padStart(widths[i] ?? 0))).join('  '),
    );
  }
}
