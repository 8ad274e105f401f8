// The claims of the page, in Chromium. The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.

import { readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { resolve } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/index.ts'
import { openRegistry } from '../../../src/registry/index.ts'
import { openOutbox } from '../../../src/transaction/index.ts'
import { repeatsInDeepRun } from '../../effort.ts'
import { refusedAddress } from '../../free-port.ts'
import { startRealConsul } from '../../interop/real-consul.ts'
import { startRealEtcd } from '../../interop/real-etcd.ts'
import { sharedMariaDb, sharedPostgres, sharedRedis, sharedZooKeeper } from '../../interop/shared-engines.ts'
import { startNacosStandIn } from '../../nacos/stand-in.ts'
import { insertEvents } from '../../outbox/event-rows.ts'
import { launchChromium } from '../../pages/chromium.ts'
import { closing, openDatabase } from '../../sql/clients/databases.ts'
import { open, recordLog } from '../../workflow/setup.ts'
import { EXIT, fenbu } from '../cli/command-line.ts'
import { openDriver, openFailures, openRuns } from '../workflow-runs.ts'
import { startConsole } from './client.ts'
import { button, followProblem, link, openPage, PAGE_FLAGS, row, showValue, verdict, visit } from './page.ts'
import { openWorld, provideService } from './situations.ts'

const CERTIFICATES = resolve('test/platform/host/certificates')
const HOUR_MS = 3_600_000

let browser: Awaited<ReturnType<typeof launchChromium>>
beforeAll(async () => {
  browser = await launchChromium()
})
afterAll(() => browser?.close())

async function openConsole(flags, path = '/') {
  const served = await startConsole([...PAGE_FLAGS, ...flags])
  const page = await visit(browser, served.link.replace('/#', `${path}#`))
  return { served, page, dialog: page.getByRole('dialog') }
}

/** Clicks twice before the page can render, and once more after the result. Resolves with the number of actions that were sent. */
async function clickOften(target, result) {
  const page = target.page()
  let sent = 0
  page.on('request', (request) => {
    if (request.url().includes('/api/actions/')) sent++
  })
  await target.evaluate((node) => [node.click(), node.click()])
  await result.waitFor()
  await target.click({ force: true })

  // The browser reports its requests in their order.
  await Promise.all([page.waitForRequest(/\?last$/), page.evaluate(() => void fetch('/?last'))])
  return sent
}

/** A database in which `key-2` waits for `perKey`, and `rate-2` and `rate-3` for `perSecond`. No worker is running. */
async function openLimitedRuns(dialect) {
  recordLog()
  const database = await openDatabase(dialect)
  const workflows = await open(await openDriver(database.url))
  const keyed = workflows.define('keyed', (flow) => flow.waitFor('go'), {
    perKey: { key: () => 'acme', limit: 1 },
  })
  const paced = workflows.define('paced', () => {}, { perSecond: 0.001 })
  for (const id of ['key-1', 'key-2']) await keyed.start(id)
  for (const id of ['rate-1', 'rate-2', 'rate-3']) await paced.start(id)
  await workflows.advance(5)
  await expect.poll(() => paced.status('rate-1')).toMatchObject({ state: 'completed' })
  await expect.poll(() => paced.status('rate-3')).toMatchObject({ waitsFor: 'perSecond' })
  await expect.poll(() => keyed.status('key-2')).toMatchObject({ waitsFor: 'perKey' })
  await workflows.close()
  return database
}

describe('an action runs once, however often its button is clicked', () => {
  it('for a call, until the user starts over or changes it', async () => {
    const world = await openWorld('fenbu')
    let calls = 0
    await world.app.provide('order', { buy: async () => ++calls }, { methods: ['buy'] })
    const { page, dialog } = await openConsole([...world.flags, '--write'], '/services?name=order')
    const result = (text) => dialog.locator('.value').getByText(text, { exact: true })

    await button(page, 'Call…').click()
    expect([await clickOften(button(dialog, 'Call'), result('1')), calls]).toEqual([1, 1])

    await button(dialog, 'Start over').click()
    await button(dialog, 'Call').click()
    await result('2').waitFor()
    await dialog.getByLabel('Arguments').fill('[1]')
    await button(dialog, 'Call').click()
    await result('3').waitFor()
  })

  it('for a restart and a trigger, whose results stay', async () => {
    const { url } = await openFailures('sqlite')
    const { page, dialog } = await openConsole(['--write', '--workflows', url], '/workflows?id=A-1')

    await button(page, 'Restart…').click()
    expect(await clickOften(button(dialog, 'Restart'), dialog.getByText('The run was restarted'))).toBe(1)
    expect(await dialog.textContent()).toContain('The run was restarted')

    await page.goto(new URL('/schedules', page.url()).href)
    await button(page, 'Run now…').click()
    expect(await clickOften(button(dialog, 'Run now'), dialog.getByText('The tick was started'))).toBe(1)
  })
})

it('shows the values of a run only after a click, and no field whose name contains the word for a secret', async () => {
  const names = ['password_confirmation', 'password2', 'passwordHash', 'SECRET_KEY_BASE', 'passphrase']
  const input = { mail: 'ann@example.com', ...Object.fromEntries(names.map((name) => [name, 'hunter2'])) }
  const { url } = await openRuns('sqlite', input)
  const { page } = await openConsole(['--workflows', url], '/workflows')
  await page.getByLabel('Run id').fill(' unread ')
  await button(page, 'Find run').click()
  await page.getByText('Timeline').waitFor()
  expect(await page.locator('main').textContent()).not.toMatch(/ann@|receipt/)

  await showValue(page)
  expect(JSON.parse(await page.locator('.value pre').textContent())).toEqual({
    ...Object.fromEntries(names.map((name) => [name, '***'])),
    mail: input.mail,
  })
  await button(page, 'Hide').click()
  await page.getByText(input.mail).waitFor({ state: 'detached' })
})

it.each(['postgres', ...repeatsInDeepRun('mysql', 'sqlite')])(
  'on %s, counts, filters and cancels the runs that wait for a limit, and searches all runs',
  async (dialect) => {
    const { url, query } = await openLimitedRuns(dialect)
    const { page, dialog } = await openConsole(['--write', '--workflows', `shop=${url}`], '/workflows')
    const listedIds = () => page.getByRole('table').getByRole('link').allTextContents()
    const limitsOf = async (name) => (await row(page, name).getByRole('cell').allTextContents()).slice(-2)
    await expect.poll(() => limitsOf('keyed')).toEqual(['1', '0'])
    expect(await limitsOf('paced')).toEqual(['0', '2'])

    await link(page, 'Runs').click()
    await page.getByRole('combobox', { name: 'State' }).selectOption('perSecond')
    await expect.poll(async () => (await listedIds()).sort()).toEqual(['rate-2', 'rate-3'])
    await page.getByRole('combobox', { name: 'State' }).selectOption('perKey')
    await expect.poll(listedIds).toEqual(['key-2'])

    await link(page, 'key-2').click()
    await showValue(page)
    await page.getByText('acme').waitFor()
    await button(page, 'Cancel run…').click()
    await button(dialog, 'Cancel run').click()
    await dialog.getByText('The run was cancelled').waitFor()
    await page.getByRole('region', { name: 'State' }).getByText('Cancelled').waitFor()

    for (const id of ['key-1', 'rate-3']) {
      await page.goto(new URL(`/workflows?id=${id}`, page.url()).href)
      const command = await page.getByText('fenbu workflow cancel').textContent()
      expect(await fenbu(...command.split(' ').slice(1))).toMatchObject({ exitCode: EXIT.OK })
    }
    const cancelled = await fenbu('workflow', 'show', 'key-1', '--json', '--url', url)
    expect(JSON.parse(cancelled.stdout).state).toBe('compensating')

    // More finished runs than the list has rows, and than a search for a part of an id examines.
    const digits = `(${Array.from({ length: 13 }, (_, digit) => `select ${digit} as n`).join(' union all ')})`
    const number = 'a.n * 169 + b.n * 13 + c.n'
    const id = dialect === 'mysql' ? `concat('order-', ${number}, '.')` : `'order-' || (${number}) || '.'`
    await query(`insert into fenbu_workflow (name, id, version, format, state, outcome, due_ms, stamp, takeovers, record)
select name, ${id}, version, format, state, outcome, due_ms + ${number}, stamp, takeovers, record
from fenbu_workflow, ${digits} as a, ${digits} as b, ${digits} as c where id = 'rate-1'`)
    await page.goto(new URL('/runs', page.url()).href)
    for (const [text, ids] of [
      [' order-7. ', ['order-7.']],
      ['%', []],
      ['r-1000', ['order-1000.']],
    ]) {
      await page.getByRole('searchbox').fill(text)
      await expect.poll(listedIds).toEqual(ids)
    }
    await page.getByText('Enter the beginning of an id').waitFor()
  },
)

describe('the overview', () => {
  it('is green only if all is checked and a service is registered, whose providers answer', async () => {
    const world = await openWorld('fenbu')
    const partial = await openConsole(['--url', world.server.url])
    await verdict(partial.page).getByText('Not checked: Decision log, Outbox database').waitFor()
    expect(await verdict(partial.page).textContent()).not.toContain('No problems found')
    await partial.served.stop()

    const { page } = await openConsole(world.flags)
    await verdict(page).getByText('No service is registered').waitFor()
    expect(await verdict(page).textContent()).not.toContain('No problems found')
    await provideService(world)
    await verdict(page).getByText('No problems found').waitFor()

    const registry = await closing(openRegistry(world.server.url, { cacheFolder: false }))
    const [host, port] = (await refusedAddress()).split(':')
    await registry.register({ service: 'stock', host, port: Number(port) })
    await link(row(page, 'Providers unreachable'), 'stock').waitFor()

    await page.setViewportSize({ width: 390, height: 800 })
    const { x, width } = await page.getByText('none answers the console').boundingBox()
    expect(x + width).toBeLessThan(390)
  })

  it('reports runs behind a limit that no worker attends to', async () => {
    const { url, query } = await openLimitedRuns('sqlite')
    await query(`update fenbu_workflow set due_ms = due_ms - ${HOUR_MS} where state in ('parked', 'rate')`)
    const { page } = await openConsole(['--workflows', url])

    await row(page, 'Runs stalled').getByText('1 run waiting for perKey, and no worker').waitFor()
    await followProblem(page, 'Runs stalled', '2 runs waiting for perSecond')
    await link(page, 'rate-3').waitFor()
  })

  it('reports a schedule that misses or skips its ticks, and one whose times are unknown', async () => {
    recordLog()
    const { url, query } = await openDatabase('sqlite')
    const workflows = await open(await openDriver(url))
    workflows.schedule('report', '0 * * JAN-DEC MON-SUN', () => {}, { timeZone: 'Asia/Shanghai' })
    workflows.schedule('export', '0 * * * *', (flow) => flow.waitFor('go'))
    await workflows.advance(4 * HOUR_MS)
    await workflows.close()
    const { page } = await openConsole(['--workflows', `shop=${url}`])

    await followProblem(page, 'Ticks skipped', 'export')
    await page.getByText('fenbu workflow cancel').waitFor()
    await query(`delete from fenbu_workflow where name = 'export'`)

    await query(`update fenbu_workflow set id = '2000' || substr(id, 5) where name = 'report'`)
    await followProblem(page, 'Tick missed', 'report')
    await row(page, 'report').getByText('Missed').waitFor()
    await query(`update fenbu_workflow set record = json_remove(record, '$.timetable') where name = 'report'`)
    await openPage(page, 'Overview')
    await page.getByText('Missed ticks would go unnoticed in 1 schedule').waitFor()
    await verdict(page).getByText('Partly unknown').waitFor()
  })

  it.each([['PostgreSQL', 'postgres'], ...repeatsInDeepRun(['MariaDB', 'mysql'])])(
    'reports the outbox in the database of --url on %s',
    async (_, dialect) => {
      const { url, query } = await openDatabase(dialect)
      const topics = [{ name: 'a', publish: async () => {} }]
      await (await openOutbox(await openDriver(url), { service: 'shop', topics })).close()
      await query(insertEvents('#.queue.mails', `select '1', '{}', 1`, 'message_id, event, due_ms'))
      const { page } = await openConsole(['--url', url])

      await followProblem(page, 'Outbox stuck', '→ queue mails')
      await row(page, 'queue mails').waitFor()
    },
  )
})

describe('on each kind of registry', () => {
  const stopped = async (starting) => {
    const engine = await starting
    onTestFinished(() => engine.stop())
    return engine
  }
  const etcdWithTls = () =>
    stopped(startRealEtcd({ cert: `${CERTIFICATES}/server.crt`, key: `${CERTIFICATES}/server.key` }))

  it.each([
    ['etcd with TLS', etcdWithTls, { hasLocks: true, ca: `${CERTIFICATES}/ca.crt` }],
    // `console.long.test.ts` and `console.interop.test.ts` read the locks of each engine, and the services of the first two.
    ...repeatsInDeepRun(
      ['a fenbu server', async () => (await openWorld('fenbu')).server, { hasLocks: true }],
      ['ZooKeeper', sharedZooKeeper, { hasLocks: true }],
      ['Consul', () => stopped(startRealConsul()), {}],
      ['Nacos', () => stopped(startNacosStandIn()), {}],
      ['PostgreSQL', sharedPostgres, { hasLocks: true, lacksRules: true }],
      ['MariaDB', sharedMariaDb, { hasLocks: true, lacksRules: true }],
      ['Redis', sharedRedis, { hasLocks: true }],
    ),
  ])(
    'shows a provider on %s, and the process that holds a lock',
    async (_, start, { hasLocks, lacksRules, ca }) => {
      const { url } = await start()
      const tls = ca && { tls: { ca: readFileSync(ca, 'utf8') } }
      const app = await closing(connect(url, { timeoutMs: 60_000, registry: { cacheFolder: false }, ...tls }))
      await provideService({ app })
      const { page } = await openConsole(['--url', url, ...(ca ? ['--tls-ca', ca] : [])], '/services')

      await link(page, 'order').click()
      await row(page, 'buy(').waitFor()
      await page.getByText(lacksRules ? 'This registry stores no rules' : 'No rule applies').waitFor()
      await openPage(page, 'Overview')
      await verdict(page).waitFor()
      if (!hasLocks) return

      await using _lease = await app.lock('sku/42')
      await openPage(page, 'Locks')
      await row(page, 'sku/42').getByText(`${hostname()}:${process.pid}`).waitFor()
    },
  )

  it('shows the addresses of a static one', async () => {
    const address = await refusedAddress()
    const { page } = await openConsole(['--url', `static:order=${address}`])
    await followProblem(page, 'Providers unreachable', 'order')
    await row(page, address).getByText('Unreachable').waitFor()
  })
})
