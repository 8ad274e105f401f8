import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import { expect } from 'vitest'
import { newPage } from '../pages/chromium.ts'

/** Opens a URL of the lab in a fresh browser context, and checks that there are no errors or external requests. */
export async function visitLab(
  browser: Browser,
  url: string,
  view: (page: Page) => Promise<void>,
  options: BrowserContextOptions = {},
): Promise<void> {
  const context = await browser.newContext({ locale: 'en-US', ...options })
  const problems: string[] = []
  try {
    const page = await newPage(context)
    page.on('pageerror', ({ message }) => problems.push(message))
    page.on('console', (message) => {
      if (message.type() === 'error') problems.push(message.text())
    })
    page.on('request', (request) => {
      if (new URL(request.url()).origin !== new URL(url).origin) problems.push(`asks for ${request.url()}`)
    })
    await page.goto(url)
    expect(problems).toEqual([])
    await page.locator('main:not([hidden])').waitFor()
    await view(page)
  } finally {
    await context.close()
  }
  expect(problems).toEqual([])
}
