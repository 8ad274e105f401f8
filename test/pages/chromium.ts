import { type Browser, type BrowserContext, chromium, type Page } from 'playwright-core'

/** For what must come, however busy the machine is; less than a test has, so that the error says what did not. */
const PATIENCE_MS = 180_000

/** Debian's, unless `FENBU_CHROMIUM` names another. */
export function launchChromium(): Promise<Browser> {
  return chromium.launch({ executablePath: process.env['FENBU_CHROMIUM'] ?? '/usr/bin/chromium' })
}

export async function patientPage(within: Browser | BrowserContext): Promise<Page> {
  const page = await within.newPage()
  page.setDefaultTimeout(PATIENCE_MS)
  return page
}
