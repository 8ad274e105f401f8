import { type Browser, type BrowserContext, chromium, type Page } from 'playwright-core'

/** Timeout for an expected event. It is below the test timeout, so that the error names the missing event. */
const TIMEOUT_MS = 180_000

/** Launches Debian's headless shell of Chromium, unless `FENBU_CHROMIUM` names another. The full browser renders its own toolbar for each context. */
export function launchChromium(): Promise<Browser> {
  return chromium.launch({
    executablePath: process.env['FENBU_CHROMIUM'] ?? '/usr/bin/chromium-headless-shell',
  })
}

export async function newPage(within: Browser | BrowserContext): Promise<Page> {
  const page = await within.newPage()
  page.setDefaultTimeout(TIMEOUT_MS)
  return page
}
