/** Calls a function of a broker over HTTP. */
export async function post<Result>(url: string, args: readonly unknown[] = []): Promise<Result> {
  const signal = AbortSignal.timeout(120_000);
  const response = await fetch(url, { method: 'POST', body: JSON.stringify(args), signal });
  const text = await response.text();
  if (!response.ok) throw new Error(`status ${response.status}: ${text}`);
  return JSON.parse(text);
}
