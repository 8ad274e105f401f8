import { expect, onTestFinished, test } from 'vitest'
import { launchChromium, newPage } from '../pages/chromium.ts'
import { type OpenShop, RUN } from './open-shop.ts'
import { storesOf } from './stores.ts'

/** The gate's story in Chromium. page.deep.test.ts and page-outcomes.deep.test.ts have the others. */
export function describeLostReply(theShop: () => OpenShop): void {
  test('an order whose reply is lost is placed once, in spite of a refusal, another click and a reload', async () => {
    const browser = await launchChromium()
    onTestFinished(() => browser.close())
    const stores = await storesOf(theShop().folder, RUN)
    onTestFinished(() => stores.close())

    const { page, requestIds, click, said } = await visit(browser, theShop())
    const before = await confirmedIds(stores)
    await page.route('**/orders', (route) => {
      if (requestIds.length === 1) return route.fetch().then(() => route.abort())
      const error = { code: 'GOVERNANCE_BULKHEAD_FULL', outcome: 'not-executed' }
      return route.fulfill({ status: 503, json: { error } })
    })
    await click('Buy')
    await said(/^outcome unknown \(GOVERNANCE_BULKHEAD_FULL\)/)
    await click('Buy')
    await page.reload()
    await said(/^outcome unknown/)
    await page.unroute('**/orders')
    await said(/^confirmed by/)
    expect(new Set(requestIds).size).toBe(1)
    expect((await confirmedIds(stores)).sort()).toEqual([...before, requestIds[0]].sort())
  })
}

/** Opens the page. `requestIds` collects the id of each order that it sends. */
export async function visit(browser, shop: OpenShop) {
  const page = await newPage(browser)
  const errors = []
  const requestIds = []
  page.on('pageerror', ({ message }) => errors.push(message))
  page.on('request', (request) => {
    if (new URL(request.url()).pathname === '/orders') requestIds.push(request.postDataJSON().requestId)
  })
  onTestFinished(async () => {
    await page.close()
    expect(errors).toEqual([])
  })
  await page.goto(shop.url)
  await page.locator('.process').first().waitFor()
  const click = (name) => page.getByRole('button', { name, exact: true }).click()
  return { page, requestIds, click, said: (text) => page.locator('#said').getByText(text).waitFor() }
}

export async function confirmedIds(stores) {
  const { orders } = await stores.orders.lines()
  return orders.filter(({ status }) => status === 'confirmed').map(({ id }) => id)
}
