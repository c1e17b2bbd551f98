/**
 * True if the text is a valid URL. Use this instead of `URL.canParse`: after some thousand calls, Node 20 optimises that function,
 * and it then refuses valid URLs with letters such as `ß`.
 */
export function isUrl(text: string, base?: string): boolean {
  try {
    new URL(text, base);
    return true;
  } catch {
    return false;
  }
}
