import { spawnSync } from 'node:child_process'
import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { SCENARIOS } from '../../sim/models/lab/index.ts'
import { WORDS } from '../../web/lab/page/dictionary.js'
import { launchChromium } from '../pages/chromium.ts'
import { LOW_CONTRAST } from '../pages/low-contrast.ts'
import { type Lab, openLab } from './lab-server.ts'
import { visitLab } from './visit.ts'

const SIDEWAYS = 'document.documentElement.scrollWidth - innerWidth'
/** The texts that are wider than their place in a row, logs that wrap, and labels that leave their diagram. */
const CLIPPED = `[
  ...[...document.querySelectorAll('.logs :is(.state, .detail)')].filter((node) => node.scrollWidth > node.clientWidth),
  ...[...document.querySelectorAll('.logs .machine li')].filter((node) => node.offsetTop > node.parentNode.firstChild.offsetTop),
  ...[...document.querySelectorAll('.note text')].filter((node) => {
    const [label, sheet] = [node, node.closest('svg')].map((one) => one.getBoundingClientRect())
    return label.left < sheet.left || label.right > sheet.right
  }),
].map((node) => node.textContent)`

describe('the lab in Chromium', () => {
  let lab: Lab
  let browser: Browser

  beforeAll(async () => {
    browser = await launchChromium()
    lab = await openLab()
  })

  afterAll(async () => {
    await browser?.close()
    await lab?.close()
  })

  test('plays by itself: a leader is elected, and what a client writes is committed everywhere', async () => {
    await visit('', async (page) => {
      await page.locator('#speed').selectOption({ label: 'fast' })
      await page.locator('[data-tone="leader"]').waitFor()
      await expect
        .poll(() => page.locator('[data-cell="committed"] b').allTextContents())
        .toEqual([...['·', 'a', 'b', 'c'], ...['·', 'a', 'b', 'c'], ...['·', 'a', 'b', 'c']])
      expect(await page.locator('.pill').textContent()).toBe('Invariants hold')
    })
  })

  test('shows what a crash may take: entries that are on their way to the disk', async () => {
    await visit('raft/1/279100', async (page) => {
      const leader = page.locator('[data-tone="leader"]')
      expect(await leader.locator('[data-cell="volatile"] b').allTextContents()).toEqual(['c'])
      const node = await leader.getAttribute('data-node')
      const machine = page.locator(`[data-node="${node}"]`)
      await machine.getByRole('button', { name: /^Crash/ }).click()
      await machine.getByText(/^down/).waitFor()
      expect(await machine.locator('li b').allTextContents()).toEqual(['·', 'a', 'b'])
      await page.locator('#speed').selectOption({ label: 'fast' })
      // The others go on without it, and it catches up when it is back.
      await page.locator('[data-tone="leader"]').getByText('term 2').waitFor()
      await machine.getByRole('button', { name: /^Start/ }).click()
      await machine.getByText('follower · term 2').waitFor()
    })
  })

  test('cuts a link at a click, so that messages get lost, and joins it again', async () => {
    await visit('raft/1/320000', async (page) => {
      await page.getByRole('button', { name: 'Cut the link between n1 and n2' }).click()
      await page.locator('.story').getByText('the link between n1 and n2 is cut').waitFor()
      await page.getByRole('button', { name: 'Write: n1' }).click()
      await page.locator('.story').getByText('n1 → n2: AppendEntries(d) (lost)').first().waitFor()
      expect(await page.locator('.arrow[data-lost]').count()).toBeGreaterThan(0)
      await page.getByRole('button', { name: 'Restore the link between n1 and n2' }).click()
      await page.getByRole('button', { name: 'Cut the link between n1 and n2' }).waitFor()
    })
  })

  test('goes one event forward and back, and comes to the same', async () => {
    await visit('raft/1/208900', async (page) => {
      const shown = (): Promise<string | null> => page.locator('.stage').textContent()
      const heard = page.locator('.caption').getByText('client result: success')
      const before = await shown()
      await page.keyboard.press('ArrowRight')
      await heard.waitFor()
      const after = await shown()
      expect(after).not.toBe(before)
      await page.keyboard.press('ArrowLeft')
      await expect.poll(shown).toBe(before)
      await page.keyboard.press('ArrowRight')
      await expect.poll(shown).toBe(after)
    })
  })

  test('the URL reproduces the run, including user actions', async () => {
    let address = ''
    let seen: string | null = ''
    await visit('raft/7/500000', async (page) => {
      await page.getByRole('button', { name: 'Crash: n2' }).click()
      await page.getByRole('button', { name: 'Pause' }).click()
      await page.locator('.story').getByText('n2 crashes').waitFor()
      address = new URL(page.url()).hash.slice(1)
      seen = await page.locator('.stage').textContent()
    })
    expect(address).toMatch(/^raft\/7\/\d+\/crash:1@500001$/)
    await visit(address, async (page) => {
      expect(await page.locator('.stage').textContent()).toBe(seen)
    })
  })

  test('two-phase commit blocks while its coordinator is down, three-phase commit does not', async () => {
    const locked = (page: Page): Promise<number> => page.getByText(/items · locked/).count()
    for (const [scene, still] of [
      ['2pc', 2],
      ['3pc', 0],
    ] as const)
      await visit(`${scene}/1/1000000`, async (page) => {
        await page.locator('[data-node="0"]').getByText(/^down/).waitFor()
        expect(await locked(page), scene).toBe(still)
        await page.locator('[data-node="0"]').getByRole('button', { name: 'Start' }).click()
        await expect.poll(() => locked(page)).toBe(0)
      })
  })

  test('speaks Chinese to a Chinese browser, switches at a click and remembers it', async () => {
    await visit(
      'raft/1/0',
      async (page) => {
        expect(await page.title()).toBe('实验室 · fenbu')
        await page.getByRole('button', { name: '崩溃：n1' }).waitFor()
        await page.getByRole('button', { name: 'English' }).click()
        await page.getByRole('button', { name: 'Crash: n1' }).waitFor()
        await page.reload()
        expect(await page.title()).toBe('The lab · fenbu')
      },
      { locale: 'zh-CN' },
    )
  })

  test('fits into any window without scrolling sideways', async () => {
    await visit('raft/1/300000', async (page) => {
      for (const width of [360, 768, 1240]) {
        await page.setViewportSize({ width, height: 800 })
        const sideways = await page.evaluate(SIDEWAYS)
        expect(sideways, `${width} px`).toBeLessThanOrEqual(0)
      }
    })
  })

  test.each([
    'raft/1/275500/crash:1@275000',
    '2pc/1/300000',
    'lock-fencing/1/400000',
    'raft-figure-8/1/1830000',
    '3pc-late-abort/1/600000',
    'gallery',
  ])(
    'can be read in light and in dark colours: text has a contrast of 4.5 at least (%s)',
    async (address) => {
      await visit(address, async (page) => {
        for (const colorScheme of ['light', 'dark'] as const) {
          await page.emulateMedia({ colorScheme })
          expect(await page.evaluate(LOW_CONTRAST), colorScheme).toEqual([])
        }
      })
    },
  )

  test('is used with the keyboard alone, and keeps the focus while it changes', async () => {
    await visit('raft/1/300000', async (page) => {
      const focused = (): Promise<unknown> => page.evaluate('document.activeElement.textContent')
      await page.getByRole('button', { name: 'Crash: n1' }).focus()
      await page.keyboard.press('Enter')
      await page.getByRole('button', { name: 'Start: n1' }).waitFor()
      expect(await focused()).toBe('Start')
      await page.keyboard.press('Enter')
      await page.getByRole('button', { name: 'Crash: n1' }).waitFor()
      expect(await focused()).toBe('Crash')
    })
  })

  test.each(SCENARIOS.filter(({ group }) => group !== 'protocols'))(
    '$name shows the caption of each of its steps, in both languages, at phone width',
    async ({ name }) => {
      await visit(`${name}/1/0`, async (page) => {
        await page.setViewportSize({ width: 360, height: 740 })
        for (const [button, language] of [
          ['中文', 'zh-CN'],
          ['English', 'en'],
        ]) {
          await page.getByRole('button', { name: button }).click()
          for (const [number, { steps }] of WORDS[language].scenarios[name].scenes.entries()) {
            const scene = page.locator('.scene').nth(number)
            for (const [place, caption] of Object.values(steps).entries()) {
              await scene.locator('.steps button').nth(place).dispatchEvent('click')
              expect(await scene.locator('.caption').textContent()).toBe(caption.replaceAll('`', ''))
              expect(await page.locator('#scenes').textContent()).not.toMatch(/undefined|NaN|\[object/)
            }
          }
          expect(await page.evaluate(SIDEWAYS), language).toBeLessThanOrEqual(0)
        }
      })
    },
  )

  test('a Raft scenario shows timers that run down, votes, and the reason of a refusal', async () => {
    await visit('raft-short-log/1/900000', async (page) => {
      const timerMs = async () => Number.parseInt(await page.locator('.peer small').last().textContent(), 10)
      const before = await timerMs()
      await page.locator('#instant').fill('910000')
      expect(await timerMs()).toBe(before - 10)
      await page.locator('.steps button').nth(3).click()
      expect(await page.locator('.peer').last().locator('[data-granted]').count()).toBe(2)
      await page.locator('[data-node="3"]').getByText('voted for n5').waitFor()
      for (const part of ['.story', '.diagram'])
        await page.locator(part).getByText('refuses n5: last index 1 < 2').first().waitFor()
    })
  })

  test.each(SCENARIOS.filter(({ group }) => group === 'raft'))(
    '$name has no text that is cut off or covered, at any step, at phone width',
    async ({ name }) => {
      await visit(`${name}/1/0`, async (page) => {
        await page.setViewportSize({ width: 360, height: 740 })
        for (const language of ['中文', 'English']) {
          await page.getByRole('button', { name: language }).click()
          for (const step of await page.locator('.steps button').all()) {
            await step.dispatchEvent('click')
            expect(await page.evaluate(CLIPPED), language).toEqual([])
          }
        }
      })
    },
  )

  test.each(['3pc-split', '3pc-late-abort'])('"Next step" leads %s to its violation', async (name) => {
    await visit(`${name}/1/0`, async (page) => {
      while (await page.locator('#next-step:not([aria-disabled])').count())
        await page.locator('#next-step').click()
      expect(await page.locator('.pill').first().textContent()).toBe('Violated: all decide alike')
      const overdue = name === '3pc-late-abort' ? ['ABORT is still in flight'] : []
      expect(await page.locator('.arrow text').allTextContents()).toEqual(overdue)
      // The diagram is dimmed below the playback position.
      const dimmed = await page.locator('.future').first().boundingBox()
      for (const label of await page.locator('.arrow text').all()) {
        const { y, height } = await label.boundingBox()
        expect(y + height / 2).toBeLessThan(dimmed.y)
      }
      const boxesOf = (selector) =>
        page.locator(selector).evaluateAll((all) => all.map((each) => each.getBoundingClientRect().toJSON()))
      const [messages, buttons] = [await boxesOf('.messages g'), await boxesOf('.stage [data-action=crash]')]
      const overlap = (a, b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom
      expect(Math.min(messages.length, buttons.length)).toBeGreaterThan(0)
      expect(messages.filter((message) => buttons.some((button) => overlap(message, button)))).toEqual([])
    })
  })

  test('a click on the space-time diagram goes to that moment', async () => {
    await visit('2pc-fault-tolerance/1/0', async (page) => {
      await page.locator('.diagram').getByText('ABORT').click()
      await page.locator('.caption').getByText('The vote timeout expires').waitFor()
    })
  })

  test.each(['nothing', 'raft/x', 'raft/1/0/crash:7@5'])('explains the invalid URL #%s', async (address) => {
    await visit(address, async (page) => {
      await page.getByRole('alert').getByText('This URL names no run').waitFor()
    })
  })

  test('saves a run that the simulator replays with the same violation', async () => {
    await visit('3pc-late-abort/1/0', async (page) => {
      await page.getByText('Event log', { exact: true }).click()
      const [download] = await Promise.all([
        page.waitForEvent('download'),
        page.getByRole('button', { name: 'Save this run' }).click(),
      ])
      const args = ['scripts/sim.js', '--protocol', '3pc', '--replay', await download.path()]
      expect(spawnSync(process.execPath, args, { encoding: 'utf8' }).stdout).toContain('VIOLATED "T1')
    })
  })

  function visit(address: string, view: (page: Page) => Promise<void>, options?: BrowserContextOptions) {
    return visitLab(browser, `${lab.url}/#${address}`, view, options)
  }
})
