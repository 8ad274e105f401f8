// Steps that a user takes on the page of the console.
import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core'
import { expect, onTestFinished } from 'vitest'
import { newPage } from '../../pages/chromium.ts'

/** Would make an element and run a script if it were not shown as text. */
export const MARKUP = '<img src=x onerror=alert(1)>'

/** An open page makes the console poll all of its sources, and renders each reading. */
export const PAGE_FLAGS = ['--poll-ms', '500']

/**
 * Opens a link in a fresh browser context. The test fails on a script error, a violation of the content security policy, an
 * alert, or a request to another origin.
 */
export async function visit(
  browser: Browser,
  link: string,
  options: BrowserContextOptions = {},
): Promise<Page> {
  const context = await browser.newContext({ locale: 'en-US', ...options })
  const problems: string[] = []
  onTestFinished(async () => {
    await context.close()
    expect(problems).toEqual([])
  })
  const page = await newPage(context)
  page.on('pageerror', ({ message }) => problems.push(message))
  page.on('dialog', (dialog) => problems.push(`alert ${dialog.message()}`))
  page.on('console', (message) => {
    // The page itself reports a refused request.
    if (message.type() === 'error' && !message.text().startsWith('Failed to load resource: '))
      problems.push(message.text())
  })
  page.on('request', (request) => {
    if (new URL(request.url()).origin !== new URL(link).origin) problems.push(`asks for ${request.url()}`)
  })
  await page.goto(link)
  return page
}

export const button = (within: Page | Locator, name: string) =>
  within.getByRole('button', { name, exact: true })
export const link = (within: Page | Locator, name: string) => within.getByRole('link', { name, exact: true })
export const row = (page: Page, text: string) => page.getByRole('row').filter({ hasText: text })
export const openPage = (page: Page, name: string) => link(page.getByRole('complementary'), name).click()

/** Waits until the overview lists a problem with this cause, and follows its link. */
export async function followProblem(page: Page, problem: string, cause: string | RegExp): Promise<void> {
  await openPage(page, 'Overview')
  await row(page, problem).filter({ hasText: cause }).getByRole('link').click()
}

/** The headline of an overview that lists no problem. */
export const verdict = (page: Page) => page.locator('.verdict')

export async function expectAllClear(page: Page): Promise<void> {
  await openPage(page, 'Overview')
  await verdict(page).filter({ hasNotText: 'Partly unknown' }).waitFor()
}

/** Asks for the first value of the application that is still hidden. */
export const showValue = (within: Page | Locator) => button(within, 'Show').first().click()

/** Presses Tab until the target has the focus. Fails after a whole round without it. */
async function tabTo(page: Page, target: Locator): Promise<void> {
  await target.waitFor()
  const hasFocus = () => target.evaluate((node) => node === document.activeElement)
  const stops = await page.locator('a, button, input, textarea, summary, pre').count()
  for (let presses = 0; presses <= stops && !(await hasFocus()); presses++) await page.keyboard.press('Tab')
  expect(await hasFocus(), `Tab reaches ${target}`).toBe(true)
}

export async function pressWithKeyboard(page: Page, target: Locator): Promise<void> {
  await tabTo(page, target)
  await page.keyboard.press('Enter')
}
