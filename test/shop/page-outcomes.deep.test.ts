// The page in Chromium, while the outcome of an order is unknown. page.deep.test.ts has the rest of the page.
import type { Browser } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import type { Stores } from '../../examples/shop/src/stores/stores.ts'
import { launchChromium } from '../pages/chromium.ts'
import { type OpenShop, openShop, RUN, STOCK, stateOf } from './open-shop.ts'
import { confirmedIds, visit } from './page-visit.ts'
import { storesOf } from './stores.ts'

let shop: OpenShop
let stores: Stores
let browser: Browser

beforeAll(async () => {
  browser = await launchChromium()
  shop = await openShop()
  stores = await storesOf(shop.folder, RUN)
})

afterAll(async () => {
  await browser?.close()
  await stores?.close()
  await shop?.close()
})

/** Returns functions that suspend and resume processes. A freeze from the page would end by the clock. */
async function freezerOf(...names) {
  const { processes } = await stateOf(shop.url)
  const signal = (name) => {
    for (const { pid } of processes.filter((one) => names.includes(one.name))) process.kill(pid, name)
  }
  onTestFinished(() => signal('SIGCONT'))
  return { freeze: () => signal('SIGSTOP'), thaw: () => signal('SIGCONT') }
}

test('an unpaid order can be paid after a reload', async () => {
  const { page, click } = await visit(browser, shop)
  // A longer deadline than that of the button, which a busy machine could miss.
  await page.route(/later=/, (route) => route.continue({ url: `${shop.url}/orders?later=600` }))
  await click('Pay later')
  await page.getByRole('button', { name: 'Pay now' }).waitFor()
  await page.reload()
  await click('Pay now')
  await page.locator('#unpaid').getByText('confirmed').waitFor()
})

test('an unpaid order of another client is shown as cancelled after its deadline', async () => {
  const { page } = await visit(browser, shop)
  const data = { item: 'HHKB键盘', requestId: 'overdue' }
  await expect
    .poll(async () => (await page.request.post(`${shop.url}/orders?later=1`, { data })).status())
    .toBeOneOf([201, 409])
  await page.locator('.order .badge').getByText('cancelled').waitFor()
})

test('a blank name and a sold-out item get their reasons, and a double click checks out once', async () => {
  const { page, click } = await visit(browser, shop)
  const status = page.locator('#shopper-status')
  await page.getByLabel('Name').fill(' ')
  await click('Log in')
  await status.getByText('Enter a name').waitFor()
  await page.getByLabel('Name').fill('Ada')
  await click('Log in')
  await page.getByText('Logged in as Ada').waitFor()
  await page.request.put(`${shop.url}/cart/静电容键帽`, { data: { quantity: STOCK + 1 } })

  let checkouts = 0
  await page.route('**/checkout', async (route) => {
    checkouts++
    // A busy machine may let an order time out.
    let response = await route.fetch()
    while (!response.ok()) response = await route.fetch()
    await route.fulfill({ response })
  })
  await page.getByRole('button', { name: 'Check out' }).dblclick()
  await status.getByText('1 sold out').waitFor()
  await click('Log out')
  await page.getByLabel('Name').waitFor()
  expect(checkouts).toBe(1)
})

test('without stock providers, an unseen level is unknown, and an order has a short trace until it is confirmed', async () => {
  const { page, requestIds, click, said } = await visit(browser, shop)
  await page
    .locator('#left')
    .getByText(/^\d+ left$/)
    .waitFor()
  const { freeze, thaw } = await freezerOf('stock-1', 'stock-2')
  freeze()
  await page.getByLabel('Item').selectOption('人体工学鼠标')
  expect(await page.locator('#left').textContent()).not.toMatch(/\d/)
  await click('Buy')
  await page.locator('#left').getByText('stock unknown').waitFor()

  const order = page.locator('.order', { hasText: 'outcome unknown' }).filter({ hasText: 'Ergonomic mouse' })
  await order
    .locator('.attempts li')
    .getByText(/\d+ times$/)
    .first()
    .waitFor()
  await order.locator('.badge').getByText('outcome unknown').waitFor()
  expect((await order.boundingBox()).height).toBeLessThan(page.viewportSize().height / 2)

  thaw()
  await said(/^confirmed by/)
  await order.locator('.badge').getByText('confirmed').waitFor()
  expect(await order.locator('.story').textContent()).toContain('with the same request id')
  expect(new Set(requestIds).size).toBe(1)
})

test('an asynchronous order that a frozen broker has not confirmed is unknown, and then ships once', async () => {
  const { page, requestIds, click, said } = await visit(browser, shop)
  const before = await confirmedIds(stores)
  const order = page.locator('.order').first()
  // The first order opens the channel to the broker.
  await click('Buy async')
  await said(/^accepted into the queue/)
  await order.locator('.stages').getByText('shipped').waitFor()
  const { freeze, thaw } = await freezerOf('server')
  // A request that comes after the gateway has given up its connection would be refused, with a known outcome.
  const freezeFirst = async (route) => {
    freeze()
    await route.continue()
  }
  await page.route(/async/, freezeFirst, { times: 1 })
  await click('Buy async')
  await said(/^outcome unknown/)
  await order.locator('.badge').getByText('outcome unknown').waitFor()
  await click('Buy async')

  thaw()
  await said(/^accepted into the queue/)
  await order.locator('.stages').getByText('shipped').waitFor()
  const sent = [...new Set(requestIds)]
  expect(sent).toHaveLength(2)
  expect((await confirmedIds(stores)).sort()).toEqual([...before, ...sent].sort())
})

test('the totals agree with the rows of the databases', async () => {
  const { page } = await visit(browser, shop)
  const { length: sold } = await confirmedIds(stores)
  const shown = () =>
    page
      .locator('[data-total]')
      .evaluateAll((rows) =>
        Object.fromEntries(rows.map((row) => [row.dataset.total, Number(row.lastChild.textContent)])),
      )
  const initial = 3 * STOCK
  await expect.poll(shown).toEqual({
    confirmed: sold,
    delivered: sold,
    initial,
    sold,
    reserved: 0,
    left: initial - sold,
    difference: 0,
  })
})

test('a double click on "Stop traffic" stops the traffic', async () => {
  const { page, click } = await visit(browser, shop)
  await click('Start traffic')
  await page.getByRole('button', { name: 'Stop traffic' }).dblclick()
  expect(await page.locator('#customers').textContent()).toBe('Start traffic')
})
