/**
 * Parses a URL. Returns undefined if the text is not valid. Use this instead of `URL.canParse`: after some thousand calls, Node 20
 * optimises that function, and it then refuses valid URLs with letters such as `ß`.
 */
export function parseUrl(text: string, base?: string): URL | undefined {
  try {
    return new URL(text, base);
  } catch {
    return undefined;
  }
}
