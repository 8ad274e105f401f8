import { expect, it, onTestFinished } from 'vitest'
import { launchChromium } from '../../pages/chromium.ts'
import { startConsole } from './client.ts'
import {
  button,
  followProblem,
  link,
  MARKUP,
  openPage,
  pressWithKeyboard,
  row,
  showValue,
  visit,
} from './page.ts'
import {
  deadLetters,
  openWorld,
  provideService,
  queueWithoutConsumer,
  stuckOutboxEvent,
} from './situations.ts'

it('in Chromium, markup stays text, and the keyboard alone leads to dead letters and replays one group', async () => {
  const world = await openWorld('fenbu')
  const { handled } = await deadLetters(world)
  await queueWithoutConsumer(world, MARKUP)
  const served = await startConsole([...world.flags, '--write'])
  const browser = await launchChromium()
  onTestFinished(() => browser.close())
  const page = await visit(browser, served.link)
  const press = (target) => pressWithKeyboard(page, target)

  await link(row(page, 'No consumer'), MARKUP).waitFor()
  expect(await page.locator('main img').count()).toBe(0)
  await press(link(row(page, '5 messages in the dead-letter queue'), 'orders'))
  await expect.poll(() => page.url()).toBe(`${served.origin}/queues?name=orders`)
  await press(button(page, 'Read and group by error'))
  const group = page.locator('.group').filter({ hasText: '<b>card declined</b>' })
  await press(group.locator('summary'))
  expect(await group.textContent()).not.toContain('HHKB')
  await press(button(group, 'Show').first())
  await group.getByText('"item":"HHKB键盘","password":"***"').first().waitFor()
  expect(await page.locator('main b').count()).toBe(0)

  await press(button(group, 'Replay…'))
  const dialog = page.getByRole('dialog')
  await dialog.getByText('fenbu mq replay').waitFor()
  expect(await button(dialog, 'Replay').isDisabled()).toBe(true)
  await press(button(dialog, 'Dry run'))
  await dialog.getByText('Dry run: would replay 2 messages and skip 3.').waitFor()
  await dialog.getByText('--limit 2').waitFor()
  expect(handled).toEqual([])
  await press(button(dialog, 'Replay'))
  await dialog.getByText('Replayed 2 messages and skipped 3.').waitFor()
  expect(await dialog.getByRole('figure').textContent()).toContain('--limit 2')
  await expect.poll(() => served.stderr).toContainEqual(expect.stringMatching(/ done: .* --limit 2 /))
  await expect.poll(() => handled.toSorted()).toEqual([4, 5])
  await page.keyboard.press('Escape')
  await dialog.waitFor({ state: 'detached' })

  await press(button(page, '中文'))
  await page.keyboard.press('1')
  await row(page, '死信队列中有 3 条消息').waitFor()
  await page.keyboard.press('/')
  await page.keyboard.type('123')
  await page.getByText('没有匹配的结果').waitFor()
  await expect.poll(() => page.url()).toBe(`${served.origin}/?search=123`)
})

it('in Chromium, the overview leads to failing calls and to the payload of an event, and names wrap at dots', async () => {
  const world = await openWorld('fenbu')
  await provideService(world)
  const order = world.app.service('order')
  await order.buy('keyboard', 1)
  for (let made = 0; made < 22; made++) await expect(order.fail()).rejects.toMatchObject({ code: 'SOLD_OUT' })
  const event = { note: MARKUP, password: 'hunter2', filler: '键'.repeat(100_000) }
  await stuckOutboxEvent(world, event)
  const queue = 'bookings.passengers.notifications.confirmations.international.priority'
  await queueWithoutConsumer(world, queue)
  const served = await startConsole(world.flags)
  const browser = await launchChromium()
  onTestFinished(() => browser.close())
  const page = await visit(browser, served.link)

  await row(page, '22 of 22 recent calls of fail').getByText('SOLD_OUT × 22').waitFor()
  await followProblem(page, 'Calls rejected', 'SOLD_OUT')
  await page.getByText('From 1 of 1 instance').waitFor()
  const cells = await row(page, 'SOLD_OUT').getByRole('cell').allTextContents()
  expect(cells.slice(0, 4)).toEqual(['fail', '22', '22', '100%'])
  expect(cells[5]).toMatch(/^≤ \d/)

  await followProblem(page, 'Outbox stuck', 'refused it')
  await button(page, 'Show').waitFor()
  expect(await page.locator('main').textContent()).not.toContain('filler')
  await showValue(page)
  const payload = page.locator('pre')
  expect(await payload.textContent()).toContain(`{"note":"${MARKUP}","password":"***","filler":"键键`)
  expect(Buffer.byteLength(await payload.textContent())).toBeLessThanOrEqual(2_048)
  await page.getByText('Truncated: the whole value has 293 KiB.').waitFor()
  expect(await page.locator('main img').count()).toBe(0)
  const { width } = await page.getByRole('definition').filter({ hasText: 'refused it' }).boundingBox()
  expect(width).toBeGreaterThan(page.viewportSize().width / 2)

  await openPage(page, 'Queues')
  const name = link(page, queue).locator('bdi')
  // For each part between two dots, the top of each line that it occupies.
  const lines = await name.evaluate(({ childNodes }) =>
    [...childNodes]
      .filter((node) => node instanceof Text)
      .map((node) => {
        const range = new Range()
        range.selectNode(node)
        return [...range.getClientRects()].map(({ top }) => top)
      }),
  )
  expect(lines.map(({ length }) => length)).toEqual([1, 1, 1, 1, 1, 1])
  expect(new Set(lines.flat()).size).toBeGreaterThan(1)

  await button(page, '中文').click()
  await page.keyboard.press('1')
  await row(page, '最近 22 次调用中有 22 次出错').getByRole('link').click()
  await page.getByText('已统计 1 / 1 个实例').waitFor()
})

it('in Chromium, a shortcut shows only on the link under the pointer, and a URL wraps outside of its port', async () => {
  const world = await openWorld('fenbu')
  const served = await startConsole(world.flags)
  const browser = await launchChromium()
  onTestFinished(() => browser.close())
  const page = await visit(browser, served.link)

  const url = page.locator('dd code').filter({ hasText: 'fenbu://' }).first()
  await url.waitFor()
  const shortcuts = page.locator('nav .key:visible')
  expect(await shortcuts.allTextContents()).toEqual([])
  await link(page.getByRole('complementary'), 'Queues').hover()
  expect(await shortcuts.allTextContents()).toEqual(['Key 3'])

  /** The number of lines that the whole URL occupies, and that of its last five characters. */
  const linesOfUrl = () =>
    url.evaluate((code) => {
      const linesOf = (range) => new Set([...range.getClientRects()].map(({ bottom }) => bottom)).size
      const [whole, port] = [new Range(), new Range()]
      whole.setStart(code.firstChild, 0)
      whole.setEnd(code.lastChild, code.lastChild.length)
      port.setStart(code.lastChild, code.lastChild.length - 5)
      port.setEnd(code.lastChild, code.lastChild.length)
      return { whole: linesOf(whole), port: linesOf(port) }
    })
  expect(await url.textContent()).toMatch(/:\d{4,5}$/)
  const lines = []
  for (let width = 280; width <= 420; width += 10) {
    await page.setViewportSize({ width, height: 800 })
    lines.push(await linesOfUrl())
  }
  expect(lines.some(({ whole }) => whole > 1)).toBe(true)
  expect(lines.filter(({ port }) => port > 1)).toEqual([])
})
