import type { Browser } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { launchChromium } from '../pages/chromium.ts'
import { type Lab, openLab } from './lab-server.ts'
import { visitLab } from './visit.ts'

let lab: Lab
let browser: Browser

beforeAll(async () => {
  lab = await openLab()
  browser = await launchChromium()
})

afterAll(async () => {
  await browser?.close()
  await lab?.close()
})

test('in Chromium, a link opens the gallery in Chinese, and a scenario plays to its outcome', async () => {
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

const click = (page, name) => page.getByRole('button', { name, exact: true }).click()

/** Moves the playback position to the end of the run, which also pauses it. */
async function goToEnd(page) {
  await page.locator('#instant').fill(await page.locator('#instant').getAttribute('max'))
}

test('a run that has ended goes on after a request, a cut and a crash', () =>
  visitLab(browser, `${lab.url}/#2pc/1/3000000`, async (page) => {
    await click(page, 'Transfer: Coordinator')
    await goToEnd(page)
    await page.locator('.story').getByText('client result: success').waitFor()

    await click(page, 'Cut the link between Coordinator and Stock A')
    await goToEnd(page)
    await click(page, 'Crash: Stock B')
    await goToEnd(page)
    expect(await page.locator('[data-node="2"] .state').textContent()).toBe('down')

    await click(page, 'Restore the link between Coordinator and Stock A')
    await page.locator('.story').getByText('the link between Coordinator and Stock A is restored').waitFor()
    await page.locator('.story').getByText('the link between Coordinator and Stock A is cut').waitFor()
  }))

test('the URL keeps the faults of a playing run, and both sides of a partition take a write', () =>
  visitLab(browser, `${lab.url}/#raft/1/320000`, async (page) => {
    const leader = page.locator('[data-tone="leader"]')
    expect(await leader.locator('h4').textContent()).toBe('n1')
    await click(page, 'Cut the link between n1 and n2')
    await click(page, 'Cut the link between n1 and n3')
    expect(page.url()).toMatch(/\/cut:0-1@\d+\/cut:0-2@\d+$/)
    await page.reload()
    await page.getByRole('button', { name: 'Restore the link between n1 and n3' }).waitFor()

    await goToEnd(page)
    await click(page, 'Write: n1')
    await goToEnd(page)
    await page.locator('.story').getByText('a client sends put(d) to n1').waitFor()
    await leader.getByRole('button', { name: 'Write' }).click()
    await goToEnd(page)
    const committed = (node) =>
      page.locator(`[data-node="${node}"] [data-cell="committed"] b`).allTextContents()
    expect((await committed(0)).join('')).toBe('·abc')
    expect((await committed(1)).join('')).toMatch(/^·abc·+e$/)
  }))

test('a guided scene says that the user has left its script, and leads back to it', () =>
  visitLab(browser, `${lab.url}/#3pc-split/1/0`, async (page) => {
    const [scene, other] = await page.locator('.scene').all()
    await scene.locator('.steps button').nth(1).click()
    const caption = await scene.locator('.caption').textContent()
    await click(scene, 'Restore the link between Coordinator and Stock B')
    await goToEnd(page)
    expect(await scene.locator('.caption').textContent()).toContain('You have left the script')
    expect(await other.locator('.caption').textContent()).not.toContain('You have left the script')
    expect(await scene.locator('.steps button:disabled').allTextContents()).toEqual(['3', '4'])

    await click(scene, 'Back to the script')
    expect(await scene.locator('.caption').textContent()).toBe(caption)
    await goToEnd(page)
    expect(await scene.locator('.pill').textContent()).toBe('Violated: all decide alike')
    expect(await scene.locator('.stage button:enabled').count()).toBe(0)
    expect(await other.locator('.stage button:disabled').count()).toBe(0)
  }))
