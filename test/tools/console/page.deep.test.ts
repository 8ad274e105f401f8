// The console of the packed package in Chromium.
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { hostname, tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { installInEmptyProject, packCopy } from '../../packaging/empty-project.ts'
import { launchChromium, newPage } from '../../pages/chromium.ts'
import { LOW_CONTRAST } from '../../pages/low-contrast.ts'
import { startRelay } from '../../platform/engines/relay.ts'
import { closing } from '../../sql/clients/databases.ts'
import { openRuns } from '../workflow-runs.ts'
import { dataWhere, startConsole } from './client.ts'
import {
  button,
  expectAllClear,
  followProblem,
  link,
  MARKUP,
  openPage,
  pressWithKeyboard,
  row,
  showValue,
  verdict,
  visit,
} from './page.ts'
import * as situations from './situations.ts'

let folder: string
let main: string
let browser: Awaited<ReturnType<typeof launchChromium>>

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'fenbu-console-package-'))
  const modules = join(installInEmptyProject(folder, packCopy(folder)), 'node_modules')
  for (const driver of ['pg', 'libsql']) symlinkSync(resolve('node_modules', driver), join(modules, driver))
  main = join(modules, 'fenbu/dist/cli/main.js')
  browser = await launchChromium()
})

afterAll(async () => {
  await browser?.close()
  rmSync(folder, { recursive: true, force: true })
})

async function open(kind, flags = ['--write']) {
  const world = await situations.openWorld(kind)
  const served = await startConsole([...world.flags, ...flags], {}, main)
  const page = await visit(browser, served.link)
  return { world, served, page, dialog: page.getByRole('dialog') }
}

/** Opens the dialog of a destructive action, and runs it after its dry run. */
async function confirm(opener, label, command, dryRun, done) {
  await opener.click()
  const dialog = opener.page().getByRole('dialog')
  await dialog.getByText(command).waitFor()
  expect(await button(dialog, label).isDisabled()).toBe(true)
  await button(dialog, 'Dry run').click()
  await dialog.getByText(dryRun).waitFor()
  await button(dialog, label).click()
  await dialog.getByText(done).waitFor()
  await button(dialog, 'Close').click()
}

describe.each([
  ['a fenbu server', 'fenbu', 'fenbu'],
  ['ZooKeeper, RabbitMQ and PostgreSQL', 'engines', 'own-broker'],
])('on %s', (_, kind, kindWithAlarm) => {
  it('leads to a service without a provider, and calls it once it has one', async () => {
    const { world, page, dialog } = await open(kind)
    await expectAllClear(page)
    await situations.serviceWithoutProvider(world)
    await followProblem(page, 'No provider', 'lists no instance')
    await page.getByRole('region', { name: 'Rules in force' }).getByText('"retries"').waitFor()
    await button(page, 'Call by name…').click()
    await dialog.getByLabel('Method').fill('refund')
    await dialog.getByLabel('Group').fill('blue')
    await dialog.getByText('fenbu call payment refund --group blue').waitFor()
    await button(dialog, 'Close').click()
    await situations.provideService(world, 'payment', { version: '1.2.0', weight: 7 })
    await row(page, '1.2.0').filter({ hasText: 'Up' }).getByRole('cell', { name: '7', exact: true }).waitFor()

    await button(row(page, 'buy('), 'Call…').click()
    await dialog.getByLabel('Arguments').fill('["键盘", 2')
    await dialog.locator('.command').getByText('JSON').waitFor()
    await dialog.getByLabel('Arguments').fill('["键盘", 2]')
    await dialog.getByText(/^fenbu call .*键盘/).waitFor()
    await button(dialog, 'Call').click()
    expect(JSON.parse(await dialog.locator('.value pre').textContent())).toEqual({ item: '键盘', count: 2 })
    await button(dialog, 'Close').click()
    await button(row(page, 'fail('), 'Call…').click()
    await button(dialog, 'Call').click()
    await dialog.getByRole('alert').getByText('The action ran.').waitFor()
    await button(dialog, 'Close').click()
    await expectAllClear(page)
    await row(page, 'fenbu call').filter({ hasText: '键盘' }).getByText('Done').waitFor()
  })

  it('leads to queues that grow or have no consumer, and replays dead letters', async () => {
    const { world, page } = await open(kind)
    const { handled } = await situations.deadLetters(world)
    const consume = await situations.queueWithoutConsumer(world)
    const endGrowth = await situations.growingQueue(world)
    await followProblem(page, 'Queue growing', 'more each second')
    await page.locator('.tiles').getByText('Growing').waitFor()
    const depth = page.getByRole('region', { name: 'Depth' }).getByRole('row', { name: 'Ready' })
    const plotted = async () => Number((await depth.textContent()).replace(/\D/g, ''))
    const before = await plotted()
    await expect.poll(plotted).toBeGreaterThan(before)
    await endGrowth()
    await followProblem(page, 'No consumer', '3 messages ready')
    await page.locator('.tiles').getByText('No consumer').waitFor()
    await consume()

    await followProblem(page, 'Dead letters', '5 messages')
    await button(page, 'Read and group by error').click()
    const group = page.locator('.group').filter({ hasText: /3 ×.*out of stock: sku #/ })
    await confirm(
      button(group, 'Replay…'),
      'Replay',
      'fenbu mq replay',
      'would replay 3 messages and skip 2',
      'Replayed 3',
    )
    await expect.poll(() => handled.toSorted()).toEqual([1, 2, 3])
    await confirm(
      button(page, 'Replay all…'),
      'Replay',
      'fenbu mq replay',
      'would replay 2 messages and skip 0',
      'Replayed 2',
    )
    await expect.poll(() => handled.toSorted()).toEqual([1, 2, 3, 4, 5])
    await expectAllClear(page)
  })

  it('resolves a stuck step and a transaction in doubt, and retries an outbox event', async () => {
    const { world, page, dialog } = await open(kind)
    const finish = (label, command) =>
      confirm(
        button(page, `${label}…`),
        label,
        command,
        'would finish 1 transaction',
        'Finished 1 transaction',
      )
    await situations.stuckStep(world)
    await followProblem(page, 'Transaction in doubt', 'not compensated')
    await page.getByText('the warehouse is closed').waitFor()
    await showValue(page)
    await page.getByRole('region', { name: 'Inputs of the pending steps' }).getByText('<b>HHKB</b>').waitFor()
    await finish('Mark steps as resolved', '--steps-resolved')
    await page.getByText('Not found', { exact: true }).waitFor()

    const { balances } = await situations.transactionInDoubt(world)
    await followProblem(page, 'Transaction in doubt', 'The commit is logged')
    await page.getByRole('region', { name: 'Locked tables' }).getByText('account').first().waitFor()
    await finish('Recover', 'fenbu tx resolve')
    expect(await balances()).toEqual([90, 110])

    const { sent } = await situations.stuckOutboxEvent(world)
    await followProblem(page, 'Outbox stuck', 'the broker refused it')
    await button(row(page, 'order.placed'), 'Retry…').click()
    await dialog.getByText('fenbu outbox retry').waitFor()
    expect(sent).toEqual([])
    await button(dialog, 'Retry').click()
    await expect.poll(() => sent).toEqual([{ id: 1 }])
    await page.getByText('No event has failed').waitFor()
    await dialog.getByText('1 event due now').waitFor()
    await button(dialog, 'Close').click()
    await expectAllClear(page)
  })

  it('reports a disk alarm until it ends', async () => {
    const { world, page } = await open(kindWithAlarm)
    const clear = await situations.diskAlarm(world)
    // The broker of a fenbu server may report the alarm before its member does. Only the member's has sizes, and leads to the cluster.
    await followProblem(page, 'Disk alarm', kind === 'fenbu' ? 'below the reserve of' : 'below the reserve')
    await (kind === 'fenbu'
      ? row(page, 'Alarm: disk')
      : page.getByRole('heading', { name: 'Queues' })
    ).waitFor()
    await clear()
    await expectAllClear(page)
  })

  it('shows markup in names, messages, errors and znodes as text, and says where it cut a value', async () => {
    const { world, page, dialog } = await open(kind)
    const { app } = world
    const expectText = async (locator) => {
      await locator.getByText(MARKUP).first().waitFor()
      expect(await page.locator('main img, dialog img').count()).toBe(0)
    }
    const name = `q&a=#${MARKUP}`
    const queue = app.mq.queue(name)
    await queue.consume(() => Promise.reject(new Error(`${MARKUP}\n  at line two`)), {
      retryDelaysMs: [],
      onDead() {},
    })
    await queue.send({ text: MARKUP, padding: 'x'.repeat(100_000) })
    await expectText(row(page, 'Dead letters'))
    await link(page, name).click()
    await expectText(page.getByRole('heading', { level: 1 }))
    await button(page, 'Read and group by error').click()
    await page.locator('summary').click()
    await showValue(page)
    await expectText(page.locator('.group .value'))
    await expectText(page.locator('.group dd'))
    expect(await page.locator('.group dd').allInnerTexts()).toContain(`Error: ${MARKUP}\\n  at line two`)
    await page.getByText(/Truncated: the whole value has 97\.\d KiB/).waitFor()

    await situations.provideService(world, 'order', { metadata: { note: MARKUP } })
    await openPage(page, 'Services')
    await link(page, 'order').click()
    await expectText(page.getByRole('region', { name: 'Instances' }))
    await button(row(page, 'buy('), 'Call…').click()
    await dialog.getByLabel('Arguments').fill(JSON.stringify([MARKUP]))
    await button(dialog, 'Call').click()
    await expectText(dialog.locator('.value'))
    await expectText(dialog.locator('.command'))
    await page.keyboard.press('Escape')

    const lease = await app.lock(MARKUP)
    const waiting = app.lock(MARKUP)
    await openPage(page, 'Locks')
    const lock = row(page, `${hostname()}:${process.pid}`).filter({ hasText: '1 waiting' })
    await expectText(lock)
    await lock.getByRole('cell', { name: `${lease.token.value}`, exact: true }).waitFor()
    await lease.close()
    await (await waiting).close()

    await app.coordination.create(`/${MARKUP}`, Buffer.from(`<script>alert(2)</script>${MARKUP}`))
    await link(page, 'Znodes').click()
    await page.getByRole('link', { name: MARKUP }).click()
    await expectText(page.locator('.value'))
    await page.goto(new URL(`/znodes?path=/none${encodeURIComponent(MARKUP)}`, page.url()).href)
    await expectText(page.getByRole('status'))
  })
})

it('shows which members are safe to stop, and a lost quorum', async () => {
  const { world, page } = await open('cluster', ['--timeout-ms', '2000'])
  const members = page.getByRole('region', { name: 'Members' })
  await openPage(page, 'Cluster')
  await expect.poll(() => members.getByText('Yes', { exact: true }).count()).toBe(3)
  await row(page, 'coordination').getByText('Leader', { exact: true }).waitFor()
  await world.cluster.stopMember(2)
  await followProblem(page, 'Member down', 'does not answer')
  await expect.poll(() => members.getByText('No', { exact: true }).count()).toBe(2)
  await members.getByText('coordination would keep 1 of the 2 voters').first().waitFor()
  const restore = await situations.noQuorum(world)
  await followProblem(page, 'No quorum', 'needs 2 voters, and 1 can be reached')
  await row(page, 'coordination').getByText('No quorum').waitFor()
  await restore()
  await expectAllClear(page)
})

it('shows the progress of a replay and stops it, and needs a new dry run after a change', async () => {
  const { world, page, dialog } = await open('fenbu')
  const queue = world.app.mq.queue('orders')
  const consumer = await queue.consume(() => Promise.reject(new Error('sold out')), {
    retryDelaysMs: [],
    onDead() {},
  })
  await Promise.all(Array.from({ length: 500 }, () => queue.send({})))
  await followProblem(page, 'Dead letters', '500 messages')
  await consumer.close()
  await button(page, 'Replay all…').click()
  await button(dialog, 'Dry run').click()
  await dialog.getByText('would replay 500').waitFor()
  await dialog.getByLabel('Messages per second').fill('2')
  await dialog.getByText('--rate 2').waitFor()
  expect(await button(dialog, 'Replay').isDisabled()).toBe(true)
  await button(dialog, 'Dry run').click()
  await button(dialog, 'Replay').click()
  await dialog.getByText(/\d+ \/ 500/).waitFor()
  await button(dialog, 'Stop').click()
  await dialog.getByText('Stopped.').waitFor()
  await button(dialog, 'Close').click()
  await followProblem(page, 'Dead letters', /4\d\d messages/)
})

it('estimates when a shrinking queue is empty', async () => {
  const { world, page } = await open('fenbu')
  await situations.queueWithoutConsumer(world, 'mails', 5_000)
  await world.app.mq
    .queue('mails')
    .consume(() => new Promise((done) => setTimeout(done, 50)), { concurrency: 1, prefetch: 1 })
  await openPage(page, 'Queues')
  await row(page, 'mails')
    .getByRole('cell', { name: /^\d+ min/ })
    .waitFor()
})

it('keeps the view, search, order and page in the URL, and the token out of it', async () => {
  const { world, served, page } = await open('fenbu', [])
  const channel = await world.app.mq.channel()
  for (let at = 100; at < 220; at++) await channel.call('queue.declare', { queue: `queue-${at}` })
  await situations.queueWithoutConsumer(world, 'queue-last')
  const press = (target) => pressWithKeyboard(page, target)
  const expectView = async (path, first) => {
    await expect.poll(() => page.locator('tbody a').first().textContent()).toBe(first)
    expect(page.url()).toBe(served.origin + path)
  }
  await expectView('/', 'queue-last')
  await page.keyboard.press('3')
  await expectView('/queues', 'queue-100')
  await page.getByText('Page 1 of 3 · 121 rows').waitFor()
  expect(await page.locator('tbody tr').count()).toBe(50)
  await press(button(page, 'Next'))
  await expectView('/queues?page=2', 'queue-150')
  await page.keyboard.press('Enter')
  await expectView('/queues?page=3', 'queue-200')
  await page.reload()
  await expectView('/queues?page=3', 'queue-200')
  await page.goBack()
  await expectView('/queues?page=2', 'queue-150')
  await press(page.getByRole('link', { name: 'Ready' }))
  await expectView('/queues?sort=ready', 'queue-last')
  await page.keyboard.press('/')
  await page.keyboard.type('UE-217')
  await expectView('/queues?sort=ready&search=UE-217', 'queue-217')
  await press(link(page, 'queue-217'))
  await page.getByRole('region', { name: 'Depth' }).waitFor()
  expect(await page.title()).toBe('queue-217 · fenbu console')
  expect(await page.locator('main:focus').count()).toBe(1)
  await page.goBack()
  await expectView('/queues?sort=ready&search=UE-217', 'queue-217')
  expect(await page.getByRole('searchbox').inputValue()).toBe('UE-217')
  await page.goto(`${served.origin}/queues?page=x&sort=y`)
  await expectView('/queues?page=x&sort=y', 'queue-100')
})

it('pages and searches the methods of a service and the groups of dead letters', async () => {
  const { world, served, page } = await open('fenbu')
  // Errors that differ only in digits would form one group.
  const words = [...'abcdefgh'].flatMap((first) => [...'stuvwxyz'].map((second) => `do_${first}${second}`))
  const methods = Object.fromEntries(words.map((word) => [word, async () => {}]))
  await world.app.provide('order', methods, { methods: words })
  const queue = world.app.mq.queue('orders')
  await queue.consume((word) => Promise.reject(new Error(word)), { retryDelaysMs: [], onDead() {} })
  for (const word of words) await queue.send(word)
  const expectPaged = async (card, rows, path) => {
    await card.getByText('Page 1 of 2 · 64 rows').waitFor()
    expect(await rows.count()).toBe(50)
    await button(card, 'Next').click()
    await expect.poll(() => rows.count()).toBe(14)
    expect(page.url()).toBe(`${served.origin}${path}-page=2`)
    await card.getByRole('searchbox').fill('DO_BT')
    await expect.poll(() => rows.allTextContents()).toEqual([expect.stringContaining('do_bt')])
    expect(page.url()).toBe(`${served.origin}${path}-search=DO_BT`)
    await card.getByRole('searchbox').fill('absent')
    await card.getByText('Nothing matches the search.').waitFor()
    // The view's other list is not searched.
    expect(await page.getByText('Nothing matches the search.').count()).toBe(1)
  }

  await page.goto(`${served.origin}/services?name=order`)
  const methodList = page.getByRole('region', { name: 'Methods' })
  await expectPaged(methodList, methodList.locator('tbody tr'), '/services?name=order&methods')
  await followProblem(page, 'Dead letters', '64 messages')
  await button(page, 'Read and group by error').click()
  const groupList = page.getByRole('region', { name: 'Dead letters' })
  await expectPaged(groupList, groupList.locator('.group'), '/queues?name=orders&errors')
})

it('says what is missing: the token, --write, a flag, an engine, or the console itself', async () => {
  const world = await situations.openWorld('fenbu')
  await situations.deadLetters(world)
  const served = await startConsole(['--url', world.server.url, '--timeout-ms', '2000'], {}, main)
  const page = await visit(browser, served.origin)
  const notice = (role, ...texts) =>
    texts.reduce((found, hasText) => found.filter({ hasText }), page.getByRole(role)).waitFor()
  await notice('alert', 'This browser has no valid token')
  await page.goto(served.link)
  await page.getByText('Not checked: needs --log').waitFor()

  await followProblem(page, 'Dead letters', '5 messages')
  await notice('status', 'read-only', '--write')
  await page.getByText('fenbu mq get').waitFor()
  expect(await button(page, 'Read and group by error').isDisabled()).toBe(true)
  await openPage(page, 'Transactions')
  await notice('status', 'Decision log: not configured', '--log')
  await link(page, 'Outbox').click()
  await notice('status', 'Outbox database: not configured', '--outbox')

  await openPage(page, 'Queues')
  await row(page, 'orders').waitFor()
  await world.app.close()
  await world.server.close()
  await notice('alert', 'Management API: unavailable', '--management')
  expect(await page.getByRole('row').count()).toBe(0)
  await followProblem(page, 'Engine unavailable', '--registry')
  await notice('alert', 'Registry: unavailable', '--registry')
  await served.stop()
  await notice('alert', 'The console does not answer')
})

it('opens each view from its URL, with readable text in both languages and themes, also on a phone', async () => {
  const { url } = await openRuns('sqlite')
  const { world, served, page } = await open('fenbu', ['--write', '--workflows', url])
  await situations.deadLetters(world)
  await situations.provideService(world)
  await situations.stuckStep(world)
  await situations.stuckOutboxEvent(world)
  await world.app.lock('sku/42')
  const {
    items: [{ id }],
  } = await dataWhere(served.watch('transactions'), ({ items }) => items[0]?.error)
  const views = [
    ['/', 'Needs attention', '待处理问题'],
    ['/services', 'Registered', '已注册'],
    ['/services?name=order', 'Rules in force', '生效的规则'],
    ['/queues', 'Time to empty', '预计清空'],
    ['/queues?name=orders', 'Queues in the broker', '底层队列'],
    ['/transactions', 'Compensating', '补偿中'],
    [`/transactions?id=${encodeURIComponent(id)}`, 'Ways to resolve it', '处理方式'],
    ['/transactions?view=outbox', 'Next attempt', '下次尝试'],
    ['/locks', 'Fencing token', '持有者'],
    ['/znodes?path=/fenbu', 'Data and stat', '数据与状态'],
    ['/cluster', 'Safe to stop', '可安全停止'],
    ['/workflows', 'Unfinished runs by version', '各版本未结束的实例'],
    ['/workflows?id=stuck', 'Timeline', '时间线'],
  ]
  const expectReadable = async (language, theme) => {
    for (const [path, ...texts] of views) {
      await page.goto(served.origin + path)
      await page.getByText(texts[language === 'en' ? 0 : 1], { exact: true }).waitFor()
      expect(await page.evaluate(LOW_CONTRAST), path).toEqual([])
      const { lang, style, scrollWidth, clientWidth } = await page.evaluate(() => {
        const { lang, style, scrollWidth, clientWidth } = document.documentElement
        return { lang, style: style.colorScheme, scrollWidth, clientWidth }
      })
      expect([lang, style, scrollWidth], path).toEqual([language, theme, clientWidth])
    }
  }
  await expectReadable('en', 'light')
  await button(page, '中文').click()
  await button(page, '深色').click()
  await page.setViewportSize({ width: 390, height: 800 })
  await expectReadable('zh-CN', 'dark')

  const other = await visit(browser, served.link.replace('/#', '/?lang=zh-CN#'), { colorScheme: 'dark' })
  await button(other, '浅色').waitFor()
})

it('serves more windows than the browser has connections to a host', async () => {
  const { served, page } = await open('fenbu')
  for (let windows = 1; windows < 8; windows++) {
    const next = await newPage(page.context())
    await next.goto(served.link)
    await verdict(next).waitFor()
  }
  expect(page.context().pages()).toHaveLength(8)
})

it('says so when its tunnel goes silent, and recovers with it', async () => {
  const world = await situations.openWorld('fenbu')
  const served = await startConsole(world.flags, {}, main)
  const tunnel = await closing(startRelay(served.origin))
  const page = await visit(browser, served.link.replace(served.origin, tunnel.url))
  await verdict(page).waitFor()
  tunnel.silence()
  await page.getByText('The console does not answer').waitFor()
  expect(await verdict(page).count()).toBe(0)
  tunnel.acceptConnections()
  await verdict(page).waitFor()
})

it("measures ages on the console's clock, not on the browser's", async () => {
  const { world, page } = await open('fenbu')
  await world.app.lock('sku/42')
  await page.clock.setFixedTime(Date.now() + 86_400_000)
  await openPage(page, 'Locks')
  expect(await page.locator('time').textContent()).toMatch(/^(\d+ min )?(\d+ s )?ago$/)
})
