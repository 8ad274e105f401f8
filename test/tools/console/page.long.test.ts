import { expect, it, onTestFinished } from 'vitest'
import { launchChromium } from '../../pages/chromium.ts'
import { startConsole } from './client.ts'
import { button, link, MARKUP, pressWithKeyboard, row, visit } from './page.ts'
import { deadLetters, openWorld, queueWithoutConsumer } from './situations.ts'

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
