/** Prints the story of the demo: a line for each event, and the progress below it. */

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
