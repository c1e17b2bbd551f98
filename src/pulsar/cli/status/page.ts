/** Joins the files of the status page into one answer, with a security policy that allows only its own script and style. */
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';

export async function statusPage(): Promise<{ readonly body: string; readonly headers: Record<string, string> }> {
  const read = (name: string) => readFile(new URL(`./page/${name}`, import.meta.url), 'utf8');
  const lines = (await read('index.html')).split(/\r?\n/);
  const html = (
    await Promise.all(
      lines.map((line) => {
        const [, name] = /^\/\* file: (.*) \*\/$/.exec(line) ?? [];
        return name === undefined ? line : read(name);
      }),
    )
  ).join('\n');
  const policy = [
    "default-src 'none'",
    `script-src ${hashOf(html, 'script')}`,
    `style-src ${hashOf(html, 'style')}`,
    "connect-src 'self'",
    'img-src data:',
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ];
  return {
    body: html,
    headers: { 'content-security-policy': policy.join('; ') },
  };
}

function hashOf(html: string, element: 'script' | 'style'): string {
  const content = html.split(`<${element}>`)[1]?.split(`</${element}>`)[0] ?? '';
  return `'sha256-${createHash('sha256').update(content).digest('base64')}'`;
}
