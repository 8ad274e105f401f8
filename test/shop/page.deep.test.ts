import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { launchChromium, newPage } from '../pages/chromium.ts'
import { LOW_CONTRAST } from '../pages/low-contrast.ts'
import { buyWithRetries } from './customer.ts'
import { type OpenShop, openShop, RUN, type ShopState, stateOf, stateWhere } from './open-shop.ts'
import { storesOf } from './stores.ts'

describe('the page of the shop in Chromium', () => {
  let shop: OpenShop
  let browser: Browser

  beforeAll(async () => {
    browser = await launchChromium()
    shop = await openShop()
  })

  afterAll(async () => {
    await browser?.close()
    await shop?.close()
  })

  test('shows the processes, the registry, and what the demonstration bought', async () => {
    await visit({ locale: 'en-US' }, async (page) => {
      const texts = (selector: string) => expect.poll(() => page.locator(selector).allTextContents())
      const calls = ['gateway', 'order-1', 'order-2', 'stock-1', 'stock-2']
      await texts('.process h4').toEqual([...calls, 'buyer', 'shipper', 'notifier', 'server'])
      await texts('.process .badge').toEqual(Array(9).fill('up'))
      await texts('#registry tbody tr').toHaveLength(4)
      await texts('.order .badge').toEqual(Array(3).fill('confirmed'))
      await texts('#link').toEqual(['live'])
    })
  })

  test('places an order, and shows its call trace through both services', async () => {
    await visit({ locale: 'en-US' }, async (page) => {
      const orders = await page.locator('.order').count()
      await page.getByRole('button', { name: 'Buy', exact: true }).click()
      await page.locator('.order').nth(orders).waitFor()
      const calls = page.locator('.order').first().locator('.attempts li')
      // Each process reports its own calls, in any order.
      await expect
        .poll(() => calls.allTextContents())
        .toEqual([
          expect.stringMatching(/^order\.buy order-[12]\/\d+✓ [\d.]+ ms$/),
          expect.stringMatching(/^stock\.take stock-[12]\/\d+✓ [\d.]+ ms$/),
        ])
      await expect.poll(() => page.locator('#said').textContent()).toMatch(/^confirmed by order-[12]\/\d+$/)
    })
  })

  test('keeps the login and the cart over a reload, checks out, and counts the visit once', async () => {
    await visit({ locale: 'en-US' }, async (page) => {
      const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
      const visitors = await page.getByText(/^\d+ visitors?$/).textContent()
      await click('Add to cart')
      await click('Add to cart')
      await page.getByLabel('Name').fill('<b>Ada</b>')
      await click('Log in')
      await page.getByText('Logged in as <b>Ada</b>').waitFor()
      await page.reload()
      await page.locator('#cart').getByText('HHKB keyboard (HHKB键盘) × 2').waitFor()
      expect(await page.getByText(/^\d+ visitors?$/).textContent()).toBe(visitors)
      await click('Check out')
      await page.locator('#shopper-status').getByText('1 confirmed').waitFor()
      await click('Log out')
      await page.getByLabel('Name').waitFor()
    })
  })

  test('accepts an asynchronous order, and shows its stages', async () => {
    await visit({ locale: 'en-US' }, async (page) => {
      await page.getByRole('button', { name: 'Buy async' }).click()
      await page
        .locator('#said')
        .getByText(/^accepted into the queue: \S+$/)
        .waitFor()
      const order = page.locator('.order', { hasText: 'accepted → confirmed → shipped → notified' })
      await order.and(page.locator('[data-result="ok"]')).waitFor()
    })
  })

  test('places two orders to pay later: the one that is paid is confirmed, and the other cancelled', async () => {
    await visit({ locale: 'en-US' }, async (page) => {
      const orders = page.locator('#unpaid li')
      for (const place of [0, 1]) {
        await page.getByRole('button', { name: 'Pay later' }).click()
        await orders
          .nth(place)
          .getByText(/unpaid, \d+ s left/)
          .waitFor()
      }
      await orders.last().getByRole('button', { name: 'Pay now' }).click()
      await orders.last().getByText('confirmed').waitFor()
      await orders.first().getByText('cancelled').waitFor()
      expect(await page.getByRole('button', { name: 'Pay now' }).count()).toBe(0)
      await page.locator('.order[data-result="refused"]').getByText('cancelled').waitFor()
      expect(await page.locator('.order .badge').allTextContents()).not.toContain('unpaid')
    })
  })

  test('kills an instance on a click, keeps taking orders, and restarts it', async () => {
    await visit({ locale: 'en-US' }, async (page) => {
      const victim = page.locator('[data-name="order-1"]')
      await page.getByRole('button', { name: 'Kill order-1' }).click()
      await victim.and(page.locator('[data-state="down"]')).waitFor()
      await victim.getByText(/^back in \d+ s$/).waitFor()
      await page
        .getByText(/^order-1 exited/)
        .first()
        .waitFor()
      await page.getByRole('button', { name: 'Buy', exact: true }).click()
      await page
        .locator('#said')
        .getByText(/^confirmed by order-2/)
        .waitFor()
      await page.getByRole('button', { name: 'Restart order-1' }).click()
      await victim.and(page.locator('[data-state="up"]')).waitFor()
    })
  })

  test('freezes an instance and shows the call that was retried on another', async () => {
    await visit({ locale: 'en-US' }, async (page) => {
      const up = page.locator('[data-name="order-2"][data-state="up"]')
      const story = page.locator('.order .story', { hasText: /^order-2\/\d+ \(RPC_\w+\) failed, so order-1/ })
      const avoided = page.locator('#governance').getByText(/^gateway avoids order-2\/\d+: /)
      let [isSeen, orders] = [false, 0]
      const seen = Promise.all(
        [story, avoided].map((one) => one.first().waitFor({ timeout: 150_000 })),
      ).finally(() => {
        isSeen = true
      })
      const isFrozen = ({ processes }: ShopState): boolean =>
        processes.some(({ state }) => state === 'frozen')
      // Orders bypass the page: on a busy machine the instance's session expires before the next click.
      const buyWhileFrozen = async (): Promise<void> => {
        await stateWhere(shop.url, isFrozen)
        while (!isSeen && isFrozen(await stateOf(shop.url)))
          await Promise.all([1, 2].map(() => buyWithRetries(shop.url, `frozen-${orders++}`)))
      }
      // The load balancer may avoid the instance, and a frozen process thaws by itself.
      const freezeUntilSeen = async (): Promise<void> => {
        while (!isSeen) {
          await up.waitFor()
          await Promise.all([buyWhileFrozen(), page.getByRole('button', { name: 'Freeze order-2' }).click()])
        }
      }
      await Promise.all([seen, freezeUntilSeen()])
      await thaw(page, 'order-2')
      await stateWhere(
        shop.url,
        (state) =>
          !isFrozen(state) && state.registry.services.every(({ instances }) => instances.length === 2),
      )
    })
  })

  test('shows the circuit breaker of each method and instance, and the limits', async () => {
    await visit({ locale: 'en-US' }, async (page) => {
      const said = page.locator('#said')
      await page.getByRole('button', { name: 'Buy 20' }).click()
      await said.getByText(/^20 confirmed/).waitFor()
      const rows = page.locator('[data-caller="gateway"][data-method="order.buy"] tr')
      await expect
        .poll(() => rows.allTextContents())
        .toEqual(
          [1, 2].map((n) => expect.stringMatching(new RegExp(`^order-${n}/\\d+closed0 of \\d+ failed$`))),
        )
      for (const caller of ['order-1', 'order-2'])
        await page
          .locator(`[data-caller="${caller}"][data-method="stock.take"] [data-breaker="closed"]`)
          .nth(1)
          .waitFor()
      const limits = page.locator('#limits tr')
      await limits
        .getByText(/^rate limit: \d+ admitted, 0 refused$/)
        .first()
        .waitFor()
      const provided = limits.filter({ hasText: /in flight/ }).filter({ hasText: /(order.buy|stock.take)/ })
      await expect.poll(() => provided.count()).toBe(4)
      for (const text of await provided.allTextContents())
        expect(text).toMatch(
          /^(order|stock)-[12] (order.buy|stock.take)\d+ of at most \d+ in flight · 0 refused · 0 shed$/,
        )
    })
  })

  test('shows the stock breakers going open, half-open and closed around a database failure', async () => {
    await visit({ locale: 'en-US' }, async (page) => {
      const breakers = page.locator('[data-caller="gateway"][data-method="stock.look"]')
      const look = async (): Promise<unknown> => {
        const answer = await page.request.get(`${shop.url}/stock/HHKB%E9%94%AE%E7%9B%98`)
        return { status: answer.status(), ...(await answer.json()) }
      }
      const stores = await storesOf(shop.folder, RUN)
      onTestFinished(() => stores.close())
      await page
        .locator('#left')
        .getByText(/^\d+ left$/)
        .waitFor()
      await stores.stock.database.query('alter table shop_shelf rename to shop_shelf_away')
      const open = breakers
        .locator('[data-breaker="open"]')
        .getByText(/^\d+ of \d+ failed · next trial in \d+ s$/)
      // The breakers reopen, for longer each time, as long as calls keep failing.
      const looksUntilOpen = async (): Promise<number> => {
        await Promise.all(Array.from({ length: 10 }, look))
        return Math.min(
          await open.count(),
          await page
            .locator('#left')
            .getByText(/degraded$/)
            .count(),
        )
      }
      await expect.poll(looksUntilOpen, { timeout: 40_000, interval: 100 }).toBeGreaterThan(0)
      await expect.poll(look).toMatchObject({ status: 200, degraded: true })
      await stores.stock.database.query('alter table shop_shelf_away rename to shop_shelf')
      await breakers.locator('[data-breaker="half-open"]').first().waitFor()
      await expect
        .poll(
          async () => {
            await Promise.all([look(), look()])
            return await breakers.locator('[data-breaker="closed"]').count()
          },
          { timeout: 40_000, interval: 250 },
        )
        .toBe(2)
      await page
        .locator('#left')
        .getByText(/^\d+ left$/)
        .waitFor()
    })
  })

  test('shows the last known stock as degraded while both stock providers are down', async () => {
    await visit({ locale: 'en-US' }, async (page) => {
      for (const name of ['stock-1', 'stock-2']) {
        await page.getByRole('button', { name: `Kill ${name}` }).click()
        await page.locator(`[data-name="${name}"][data-state="down"]`).waitFor()
      }
      await page
        .locator('#left')
        .getByText(/^\d+ left when last seen: degraded$/)
        .waitFor()
      await page
        .locator('#governance')
        .getByText(/degraded: [1-9]/)
        .waitFor()
      for (const name of ['stock-1', 'stock-2']) {
        const restart = page.getByRole('button', { name: `Restart ${name}` })
        if ((await restart.count()) > 0) await restart.click()
        await page.locator(`[data-name="${name}"][data-state="up"]`).waitFor()
      }
    })
  })

  test('reports an unreachable gateway, and reconnects', async () => {
    await visit({ locale: 'en-US' }, async (page) => {
      const pid = await page.locator('[data-name="gateway"] .quiet').textContent()
      await page.getByRole('button', { name: 'Kill gateway' }).click()
      await page.locator('#link[data-linked="away"]').waitFor()
      await page.locator('#link[data-linked="live"]').waitFor()
      await expect.poll(() => page.locator('[data-name="gateway"] .quiet').textContent()).not.toBe(pid)
      await page.getByRole('button', { name: 'Buy', exact: true }).click()
      await page
        .locator('#said')
        .getByText(/^confirmed by/)
        .waitFor()
    })
  })

  test('defaults to Chinese in a Chinese browser, and remembers a language switch', async () => {
    await visit({ locale: 'zh-CN' }, async (page) => {
      expect(await page.title()).toBe('示例商店 · fenbu')
      await page.getByRole('button', { name: '冻结 order-1' }).waitFor()
      await page.getByRole('button', { name: 'English' }).click()
      await expect.poll(() => page.locator('html').getAttribute('lang')).toBe('en')
      await page.getByRole('button', { name: 'Freeze order-1' }).waitFor()
      await page.reload()
      await page.getByRole('button', { name: 'Freeze order-1' }).waitFor()
      expect(await page.title()).toBe('The shop · fenbu')
    })
  })

  test.each([360, 768, 1240])('fits into %i px without scrolling sideways', async (width) => {
    await visit({ locale: 'en-US', viewport: { width, height: 800 } }, async (page) => {
      const sideways = await page.evaluate('document.documentElement.scrollWidth - innerWidth')
      expect(sideways).toBeLessThanOrEqual(0)
    })
  })

  test.each(['light', 'dark'] as const)(
    'can be read in %s colours: text has a contrast of 4.5 at least',
    async (colorScheme) => {
      await visit({ locale: 'en-US', colorScheme }, async (page) => {
        expect(await page.evaluate(LOW_CONTRAST)).toEqual([])
      })
    },
  )

  test('is used with the keyboard alone, and keeps the focus while it changes', async () => {
    await visit({ locale: 'en-US' }, async (page) => {
      const focused = (): Promise<unknown> => page.evaluate('document.activeElement.textContent')
      await page.getByRole('button', { name: 'Buy', exact: true }).focus()
      await page.keyboard.press('Enter')
      await page
        .locator('#said')
        .getByText(/^confirmed by/)
        .waitFor()
      await page.keyboard.press('Tab')
      await expect.poll(focused).toBe('Buy async')
      await page.locator('[data-name="stock-1"] [data-action="restart"]').focus()
      await page.getByRole('button', { name: 'Buy', exact: true }).dispatchEvent('click')
      await page
        .locator('#said')
        .getByText(/^confirmed by/)
        .waitFor()
      await expect.poll(focused).toBe('Restart')
    })
  })

  test('gives every control a name and every picture a text', async () => {
    await visit({ locale: 'en-US' }, async (page) => {
      const nameless = await page.evaluate(
        `[...document.querySelectorAll('button, select, img, [role=status]')].filter((node) =>
          node.tagName === 'IMG' ? !node.hasAttribute('alt')
          : node.tagName === 'SELECT' ? !node.labels.length
          : node.tagName === 'BUTTON' && !node.textContent.trim()).map((node) => node.outerHTML)`,
      )
      expect(nameless).toEqual([])
      expect(await page.locator('h1').count()).toBe(1)
    })
  })

  /** Presses the button, unless the process comes back by itself before that. */
  async function thaw(page: Page, name: string): Promise<void> {
    const up = page.locator(`[data-name="${name}"][data-state="up"]`)
    await Promise.any([page.getByRole('button', { name: `Thaw ${name}` }).click(), up.waitFor()])
    await up.waitFor()
  }

  /** Opens the page in a fresh browser context, and fails on page errors and requests to other origins. */
  async function visit(options: BrowserContextOptions, look: (page: Page) => Promise<void>): Promise<void> {
    const context = await browser.newContext(options)
    const problems: string[] = []
    try {
      const page = await newPage(context)
      page.on('pageerror', ({ message }) => problems.push(message))
      page.on('request', (request) => {
        if (!request.url().startsWith(`${shop.url}/`)) problems.push(`asks for ${request.url()}`)
      })
      page.on('console', (message) => {
        if (/Content Security Policy/.test(message.text())) problems.push(message.text())
      })
      await page.goto(shop.url)
      await page.locator('.process').nth(8).waitFor()
      await look(page)
    } finally {
      await context.close()
    }
    expect(problems).toEqual([])
  }
})
