/**
 * Starts the Chromium that is installed on this machine, without a window. The package playwright-core controls it, but contains
 * no browser.
 */
import { existsSync } from 'node:fs';
import { type Browser, chromium } from 'playwright-core';

const USUAL = [
  '/usr/bin/chromium',
  '/usr/bin/chromium-browser',
  '/usr/bin/google-chrome',
  '/usr/bin/google-chrome-stable',
  '/Applications/Google Chrome.app/Contents/MacOS/Google Chrome',
];

/**
 * The sandbox is off, because it does not work for root, and tests in a container may run as root. The other options turn off
 * everything for which the browser itself would send requests.
 */
const ARGUMENTS = [
  '--no-sandbox',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];

/** Throws an error with instructions if no Chromium is installed. */
export async function launchChromium(): Promise<Browser> {
  const { CHROMIUM } = process.env;
  const executablePath = (CHROMIUM === undefined ? USUAL : [CHROMIUM]).find((path) => existsSync(path));
  if (executablePath === undefined) {
    throw new Error(
      `no Chromium at ${CHROMIUM ?? USUAL.join(', ')}: install one (Debian: apt-get install chromium), or set CHROMIUM to its path`,
    );
  }
  return chromium.launch({ executablePath, headless: true, args: ARGUMENTS });
}
