import { expect, onTestFinished, test } from 'vitest'
import { launchChromium } from '../pages/chromium.ts'
import { openLab } from './lab-server.ts'
import { visitLab } from './visit.ts'

test('in Chromium, a link opens the gallery in Chinese, and a scenario plays to its outcome', async () => {
  const lab = await openLab()
  onTestFinished(async () => void (await lab.close()))
  const browser = await launchChromium()
  onTestFinished(() => browser.close())
  await visitLab(browser, `${lab.url}/?lang=zh-CN#gallery`, async (page) => {
    await page.getByRole('link', { name: '暂停的持锁者' }).click()
    await page.locator('#speed').selectOption('150')
    await page.locator('.caption').getByText('存储拒绝了这次写入').waitFor()
    expect(await page.locator('.pill').allTextContents()).toEqual([
      '违反不变量：无过期写入',
      '所有不变量均成立',
    ])
    expect(await page.locator('[data-node="3"] .state').allTextContents()).toEqual(['x = a', 'x = b'])
    expect(await page.locator('.diagram').last().textContent()).toContain('LOCK_FENCED_OFF')
  })
})

test('on a phone, the player stays above the diagram, and a link leads to the concept page', async () => {
  const lab = await openLab()
  onTestFinished(async () => void (await lab.close()))
  const browser = await launchChromium()
  onTestFinished(() => browser.close())
  const view = async (page) => {
    const diagram = page.locator('.diagram')
    const expectPlayerAbove = async () => {
      const player = await page.locator('.transport').boundingBox()
      expect(player.y).toBeGreaterThanOrEqual(0)
      expect(player.y + player.height).toBeLessThanOrEqual((await diagram.boundingBox()).y)
    }
    await expectPlayerAbove()
    await diagram.evaluate((element) => element.scrollIntoView({ block: 'center' }))
    await expectPlayerAbove()

    const target = await page.locator('#concept a').evaluate(({ href }) => href)
    expect(await (await fetch(target)).text()).toContain('## Raft')
  }
  await visitLab(browser, `${lab.url}/#raft/1/300000`, view, { viewport: { width: 390, height: 667 } })
})
