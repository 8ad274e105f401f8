import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, request as httpRequest } from 'node:http'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import Libsql from 'libsql'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createDubboServer, openDubboRegistry } from '../../../src/dubbo/index.ts'
import { connect } from '../../../src/index.ts'
import { startServer } from '../../../src/server/index.ts'
import { openConsole } from '../../../src/tools/console/index.ts'
import { Inspector } from '../../../src/tools/inspect/index.ts'
import { freePort, refusedAddress } from '../../free-port.ts'
import { startRelay } from '../../platform/engines/relay.ts'
import { closing } from '../../sql/clients/databases.ts'
import { EXIT, fenbu } from '../cli/command-line.ts'
import { clientOf, dataWhere, eventsOf } from './client.ts'
import { locksContract } from './locks-contract.ts'
import { deadLetters, openWorld, provideService, queueWithoutConsumer } from './situations.ts'

async function open(urls = {}, { canWrite = true, pollMs = 20, ...settings } = {}) {
  const logged = []
  const options = { port: 0, canWrite, pollMs, onAction: (entry) => logged.push(entry) }
  const { link } = await closing(
    openConsole({ urls, databases: {}, outboxes: [], timeoutMs: 60_000, ...settings }, options),
  )
  return { ...clientOf(link), logged }
}

const serve = (options = {}) =>
  closing(startServer({ temporary: true, port: 0, drainTimeoutMs: 0, ...options }))

async function openOnServer() {
  const { url } = await serve()
  const page = await open({ mq: [url], management: [url], coordination: [url], registry: [url], lock: [url] })
  return { page, app: await closing(connect(url)) }
}

/** Sends only the head of a request, so an answer proves that the body was not awaited. */
async function head(origin, method, path, headers) {
  const request = httpRequest(origin, {
    method,
    path,
    headers: { 'content-length': 10, ...headers },
    agent: false,
  })
  request.on('error', () => {}).flushHeaders()
  const [response] = await once(request, 'response')
  const { code } = await json(response)
  request.destroy()
  return `${response.statusCode} ${code}`
}

describe('a request', () => {
  it('is refused before its body without the token, from another origin, with another Host, or without --write', async () => {
    const { origin, headers, logged, command } = await open(
      { mq: ['amqp://me:hunter2@rabbit'] },
      { canWrite: false },
    )
    const replay = (given) => head(origin, 'POST', '/api/actions/replay', given)
    for (const wrong of [
      {},
      { authorization: `${headers.authorization.slice(0, -1)}!` },
      { authorization: 'Bearer é' },
    ])
      expect(await replay(wrong)).toBe('401 CONSOLE_TOKEN_INVALID')
    for (const path of ['session', 'views/locks', 'events/locks', 'none'])
      expect(await head(origin, 'GET', `/api/${path}`, {})).toBe('401 CONSOLE_TOKEN_INVALID')
    for (const other of [
      { origin: 'http://127.0.0.1:1' },
      { origin: 'null' },
      { host: 'evil.example' },
      { host: 'localhost.evil.example' },
    ]) {
      expect(await replay({ ...headers, ...other })).toBe('403 CONSOLE_ORIGIN_REFUSED')
      expect(await head(origin, 'GET', '/', other)).toBe('403 CONSOLE_ORIGIN_REFUSED')
    }
    const throughTunnel = { host: 'localhost:9000', origin: 'http://localhost:9000' }
    for (const action of ['call', 'read-dead-letters', 'replay', 'resolve', 'retry'])
      expect(await head(origin, 'POST', `/api/actions/${action}`, { ...headers, ...throughTunnel })).toBe(
        '403 CONSOLE_READ_ONLY',
      )
    expect(await command('replay', { queue: "-a'b", dryRun: true })).toBe(
      `fenbu mq replay --dry-run --url amqp://rabbit -- '-a'\\''b.dead'`,
    )
    expect(logged).toEqual([])
  })

  it('is refused with a reason if its route, query or body is invalid', async () => {
    const { origin, headers, view, post, request, logged } = await open({
      registry: ['static:'],
      mq: ['amqp://rabbit'],
    })
    for (const path of ['/../package.json', '/..%2f..%2fa.js', '/api/views/constructor', '/api/actions/call'])
      expect(await head(origin, 'GET', path, headers)).toBe('404 CONSOLE_REQUEST_INVALID')
    expect(await head(origin, 'POST', '/api/actions/call', { ...headers, 'content-length': 2 ** 21 })).toBe(
      '413 CONSOLE_REQUEST_INVALID',
    )
    for (const query of [{ page: 0 }, { pageSize: 501 }, { sort: 'size' }, { serach: 'a' }])
      expect(await view('queues', query)).toMatchObject({
        code: 'CONSOLE_REQUEST_INVALID',
        message: expect.stringContaining(Object.keys(query)[0]),
      })
    for (const body of [
      null,
      [],
      { queue: 'a' },
      { queue: 1, dryRun: true },
      { queue: 'a', dryRun: 'false' },
      { queue: 'a', dryRun: true, group: null },
    ])
      expect((await post('actions/replay', body)).status).toBe(400)
    expect((await post('actions/call', { service: 'a', method: 'b', args: '{}' })).status).toBe(400)
    const broken = await request('actions/call', { method: 'POST', body: '{"hunter2' })
    expect(await broken.json()).toEqual({ code: 'CONSOLE_REQUEST_INVALID', message: 'the body is not JSON' })
    expect(broken.headers.get('content-security-policy')).toMatch(/^default-src 'none'; script-src 'self';/)
    expect(logged).toEqual([])
  })

  it('gets the page under a policy that forbids inline script, and the page has none', async () => {
    const response = await fetch(`${(await open()).origin}/queues?name=<script>alert(1)</script>`)
    expect(response.headers.get('content-security-policy')).toMatch(/^default-src 'none'; script-src 'self';/)
    expect((await response.text()).match(/<script[^>]*>/g)).toEqual([expect.stringContaining(' src="/')])
  })
})

describe('a view', () => {
  it('names the flag of an engine that is missing or down, while the others work', async () => {
    const { url } = await serve()
    const page = await open({
      coordination: [url],
      management: [`http://me:hunter2@127.0.0.1:${await freePort()}`],
    })
    for (const [view, flag] of [
      ['locks', '--lock'],
      ['services', '--registry'],
      ['transactions', '--log'],
      ['outbox', '--outbox'],
      ['cluster', '--cluster'],
    ])
      expect(await page.view(view)).toMatchObject({ code: 'INSPECT_NOT_CONFIGURED', flag })
    expect(await page.view('queues')).toMatchObject({ code: 'CLI_MANAGEMENT_FAILED', flag: '--management' })
    expect(await page.view('znode')).toMatchObject({ path: '/' })
    expect(await page.view('znode', { path: 'a' })).toEqual({
      code: 'INSPECT_NOT_FOUND',
      message: expect.any(String),
    })
    const overview = await page.view('overview')
    expect(overview).toMatchObject({
      problems: { items: [{ code: 'source-down', source: 'management' }] },
      unchecked: { length: 5 },
    })
    expect(JSON.stringify([overview, await (await page.request('session')).json()])).not.toContain('hunter2')
  })

  it('of the overview lists each engine that does not answer, once', async () => {
    const { url } = await serve()
    const [mq, lock, coordination] = [await freePort(), await freePort(), await freePort()].map((port) => [
      `fenbu://127.0.0.1:${port}`,
    ])
    const sourcesDown = async (urls) =>
      (await (await open(urls, { timeoutMs: 500 })).problems()).map(({ source }) => source).sort()
    expect(await sourcesDown({ mq, lock, coordination })).toEqual(['coordination', 'lock', 'mq'])
    expect(await sourcesDown({ lock, coordination: lock, registry: lock })).toEqual(['registry'])
    expect(await (await open({ mq: [url], lock: [url] })).problems()).toEqual([])
  })

  it('reports a chroot that does not exist, and does not create it', async () => {
    const { url } = await serve()
    const { coordination } = await closing(connect(url))
    const shop = [`${url}/apps/shop`]
    const page = await open({ coordination: shop, registry: shop, lock: shop }, { rules: shop[0] })
    for (const view of ['services', 'locks', 'znode'])
      expect(await page.view(view)).toMatchObject({ message: expect.stringContaining('no znode /apps/shop') })
    expect(await coordination.exists('/apps')).toBeFalsy()
    await coordination.ensure('/apps/shop')
    await expect.poll(page.problems).toEqual([])
  })

  it.each(['log', 'database'])(
    'leaves another SQLite file unchanged if it is given as the %s',
    async (role) => {
      const { urls, folder } = await openWorld('fenbu')
      const path = join(folder, 'other.db')
      const other = new Libsql(path)
      other.exec('create table note (text text)')
      other.close()
      const before = readFileSync(path)
      const [log, orders] = role === 'log' ? [`sqlite:${path}`, urls.orders] : [urls.log, `sqlite:${path}`]
      const page = await open({ log: [log] }, { databases: { orders } })
      expect(await page.view('transactions')).toMatchObject({
        code: 'INSPECT_NOT_FOUND',
        message: expect.stringContaining('other.db is not a'),
      })
      await page.view('outbox')
      expect(readFileSync(path).equals(before)).toBe(true)
    },
  )

  it('has the counts of a RabbitMQ whose statistics are disabled, and does not guess its consumers', async () => {
    const broker = createServer(({ url }, response) => {
      const counts = url.includes('enable_queue_totals=true') && { messages_ready: 2 }
      const queues = ['a', 'a.dead'].map((name) => ({ name, ...counts }))
      response.end(JSON.stringify(url.includes('alarms') ? { status: 'ok' } : queues))
    })
    await once(broker.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => void broker.close())
    const page = await open({ management: [`http://127.0.0.1:${broker.address().port}`] })
    expect((await page.view('queues')).items).toMatchObject([{ ready: 2, dead: 2, consumers: null }])
    expect(await page.problems()).toMatchObject([{ code: 'dead-letters' }])
  })

  it('of the broker asks the next server when the first is silent', async () => {
    const { url } = await serve()
    const relay = await closing(startRelay(url))
    relay.silence()
    const urls = { management: [`${relay.url},${new URL(url).host}`] }
    const inspector = new Inspector({ urls, databases: {}, outboxes: [], timeoutMs: 50 })
    expect(await inspector.queues(new AbortController().signal)).toEqual([])
  })

  it('has the time of its reading, not that of the request', async () => {
    const page = await open({ registry: [`static:order=${await refusedAddress()}`] }, { pollMs: 60_000 })
    const timeOf = async (view) => (await (await page.request(`views/${view}`)).json()).atMs
    const readMs = await timeOf('services')
    await expect.poll(Date.now).toBeGreaterThan(readMs)
    expect([await timeOf('services'), await timeOf('overview')]).toEqual([readMs, readMs])
  })

  it('has data again when its server is back', async () => {
    const port = await freePort()
    const url = `fenbu://127.0.0.1:${port}`
    const events = await (await open({ coordination: [url] }, { timeoutMs: 500 })).watch('znode')
    expect((await events.next()).value).toMatchObject({ type: 'failed', failure: { source: 'coordination' } })
    await serve({ port })
    expect(await dataWhere(events, () => true)).toMatchObject({ path: '/' })
  })

  it('groups, pages and searches the queues, with one poll for all pages that show them', async () => {
    const names = [
      'b',
      'b.dead',
      'b.retry.1000',
      'b.delay.4s',
      'b.members',
      'b.part.0',
      'b.part.1',
      'b.part.1.retry.5',
      'c.part.0',
      'A<b>',
      'topic.delay.1s',
    ]
    const queues = names.map((name) => ({
      name,
      vhost: '/',
      messages_ready: 1,
      consumers: 1,
      message_stats: { ack_details: { rate: 2 } },
    }))
    const asked = []
    const broker = createServer((_, response) => asked.push(response))
    await once(broker.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => void broker.close().closeAllConnections())
    const page = await open({ management: [`http://127.0.0.1:${broker.address().port}`] })
    const views = [
      page.watch('queues', { pageSize: 2, page: 9 }),
      page.watch('queues', { search: 'a<B' }),
      page.watch('queue', { name: 'b' }),
    ]
    await Promise.all(views)
    await expect.poll(() => asked).toHaveLength(1)
    expect(asked[0].req.url).toMatch(/^\/api\/queues\/%2F\?/)
    asked[0].end(JSON.stringify(queues))
    const [last, found, detail] = await Promise.all(views.map((events) => dataWhere(events, () => true)))
    expect(last).toMatchObject({
      items: [{ name: 'c.part.0' }, { name: 'topic', ready: 0, delayed: 1 }],
      total: 4,
      page: 2,
      pages: 2,
    })
    expect(found.items).toMatchObject([{ name: 'A<b>' }])
    expect(detail).toMatchObject({
      ready: 3,
      consumers: 1,
      retrying: 2,
      delayed: 1,
      dead: 1,
      partitions: 2,
      ackRate: 6,
      parts: { total: 8 },
      history: { ready: [3] },
    })
  })

  it('tells nginx not to buffer its events', async () => {
    const { page } = await openOnServer()
    const response = await page.request('events/locks')
    expect(response.headers.get('x-accel-buffering')).toBe('no')
    await response.body.cancel()
  })

  it('pages and searches services, locks and problems', async () => {
    const { page, app } = await openOnServer()
    for (const name of ['one-x', 'two-x', 'three']) {
      await provideService({ app }, name)
      await closing(app.lock(name))
      await queueWithoutConsumer({ app }, name)
    }
    const query = { search: ' -X ', pageSize: 1, page: 2 }
    const second = (item) => ({ items: [item], total: 2, page: 2, pages: 2 })
    for (const view of ['services', 'locks'])
      expect(await page.view(view, query)).toMatchObject(second({ name: 'two-x' }))
    await expect
      .poll(() => page.view('overview', query))
      .toMatchObject({ problems: second({ queue: 'two-x' }) })
  })

  it("cuts a large znode, and hides the token in a Dubbo provider's name", async () => {
    const { page, app } = await openOnServer()
    await app.coordination.create('/large', Buffer.from('键'.repeat(100_000)))
    expect((await page.view('znode', { path: '/large' })).data).toMatchObject({
      text: '键'.repeat(21_845),
      bytes: 300_000,
      isCut: true,
    })
    await app.coordination.create(
      `/large/${encodeURIComponent('dubbo://10.0.0.1/a?token=hunter2&side=provider')}`,
      Uint8Array.of(0xff),
    )
    await expect.poll(async () => (await page.view('znode', { path: '/large' })).children.total).toBe(1)
    const [{ path }] = (await page.view('znode', { path: '/large' })).children.items
    expect(path).toContain('token%3D***%26side')
    expect((await page.view('znode', { path })).data).toMatchObject({ text: 'ff', encoding: 'hex' })
    expect((await page.view('znode', { path: '/large', search: 'hunter' })).children.total).toBe(0)
  })

  it('shows a registered instance that does not answer', async () => {
    const page = await open({ registry: [`static:order=127.0.0.1:${await freePort()}`] })
    expect(await page.view('service', { name: 'order' })).toMatchObject({
      instances: { items: [{ health: 'unreachable', problem: expect.any(String) }] },
      rules: { failure: { flag: '--coordination' } },
    })
  })

  it('logs in to the registry and the broker of a server with the credentials of a file', async () => {
    const [name, password] = ['ops', 'p@ss:50%']
    const digest = `${name}:${password}`
    const { url } = await serve({
      coordination: { requireAuth: [`${name}:${createHash('sha1').update(digest).digest('base64')}`] },
      mq: {
        users: [
          {
            name,
            password,
            tags: ['administrator'],
            permissions: { '/': { configure: '.*', write: '.*', read: '.*' } },
          },
        ],
      },
    })
    const urls = { registry: [url], management: [url], lock: [url] }
    expect(await (await open(urls, { digest })).problems()).toEqual([])
    expect(await (await open(urls)).problems()).toHaveLength(2)
  })

  it('has the status of a server with passwords only with its secret', async () => {
    const [secret, coordination] = ['0123456789abcdef', { superDigest: 'super:D/InIHSb7yEEbrWz8b9l71RjZJU=' }]
    const status = async (options, clusterCredentials) => {
      const { port } = await serve({ coordination, ...options })
      return await (await open({ cluster: [`127.0.0.1:${port}`] }, { clusterCredentials })).view('cluster')
    }
    expect(await status({}, {})).toMatchObject({ message: expect.stringContaining('--admin-secret-file') })
    expect(await status({ adminSecret: secret }, {})).toMatchObject({ source: 'cluster' })
    expect(await status({ adminSecret: secret }, { secret })).toMatchObject({ kind: 'standalone' })
  })
})

describe('an action', () => {
  it('calls a Dubbo provider by the group and the version that its list shows', async () => {
    const url = `${(await serve()).url}?group=staging`
    const registry = await closing(openDubboRegistry(url, { cacheFolder: false }))
    const server = await closing(createDubboServer({ registry }))
    for (const version of ['1.0', '2.0'])
      await server.provide('demo.Greeter', { hello: () => version }, { group: 'blue', version })
    const page = await open({ registry: [url] }, { isDubbo: true })
    const call = { service: 'demo.Greeter', method: 'hello', args: '[]', group: 'blue' }
    for (const version of [(await page.view('services')).items[0].versions[1], '2.0'])
      expect(await page.act('call', { ...call, version })).toMatchObject({ value: { text: '"2.0"' } })
    expect(await page.command('call', call)).toContain(`--url '${url}'`)
  })

  it('has a command that keeps names as they are, and none if no shell can pass an argument', async () => {
    const { page } = await openOnServer()
    const replay = (queue, error) =>
      page.command('replay', { queue, group: { reason: 'failed', error }, dryRun: true })
    for (const queue of ['user.reset-password:mailer', 'amqp://me:secret@host'])
      expect(await replay(queue, '\x15')).toContain(
        `fenbu mq replay ${queue}.dead --reason failed --error-group "$(printf '\\025')" --dry-run --url `,
      )

    const request = { service: 'a\0', method: 'b', args: '[]' }
    expect(await (await page.post('commands/call', request)).json()).toMatchObject({
      code: 'CONSOLE_NO_COMMAND',
    })
    await page.act('call', request)
    expect(page.logged.at(-1)).toMatchObject({ command: '# no equivalent command' })
  })

  it('is logged without secrets, also if it fails', async () => {
    const { page } = await openOnServer()
    const failure = await page.act('call', {
      service: 'user',
      method: 'login',
      args: '[{"password": "hunter2"}]',
    })
    expect(failure).toMatchObject({ code: 'RPC_NO_INSTANCE', outcome: 'not-executed' })
    const command = expect.stringMatching(/^fenbu call user login '\{"password":"\*\*\*"\}' --url /)
    expect(page.logged).toMatchObject([
      { command, outcome: 'running' },
      { command, outcome: 'RPC_NO_INSTANCE' },
    ])
    expect((await (await page.request('session')).json()).actions).toMatchObject([
      { command, outcome: 'RPC_NO_INSTANCE' },
    ])
  })

  it('reads fewer dead letters if they are large', async () => {
    const { page, app } = await openOnServer()
    const channel = await app.mq.channel()
    const depth = async () => (await channel.call('queue.declare', { queue: 'a.dead' })).messageCount
    await depth()
    for (let count = 0; count < 9; count++)
      channel.publish({ exchange: '', routingKey: 'a.dead' }, new Uint8Array(4 * 2 ** 20), {})
    await expect.poll(depth).toBe(9)
    expect(await page.act('read-dead-letters', { queue: 'a' })).toMatchObject({ read: 8, total: 9 })
  })

  it('excludes another on its queue, and a replay stops without loss when its page leaves', async () => {
    const { page, app } = await openOnServer()
    const { handled, untilDead } = await deadLetters({ app })
    // At one message a second, the replay outlasts the time limit of the test.
    const ids = Array.from({ length: 300 }, (_, at) => at + 1)
    const channel = await app.mq.channel()
    for (const id of ids.slice(5))
      channel.publish({ exchange: '', routingKey: 'orders.dead' }, Buffer.from(`{"id":${id}}`), {
        contentType: 'application/json',
      })
    await untilDead(ids.length)
    const running = eventsOf(await page.post('actions/replay', { queue: 'orders', rate: 1, dryRun: false }))
    expect((await running.next()).value.type).toBe('started')
    expect(await page.act('read-dead-letters', { queue: 'orders' })).toMatchObject({ code: 'CONSOLE_BUSY' })
    await running.return()
    await expect
      .poll(() => page.logged.at(-1))
      .toMatchObject({ action: 'replay', outcome: 'CLI_INTERRUPTED' })
    expect((await page.act('replay', { queue: 'orders', dryRun: false })).replayed).toBeGreaterThan(0)
    await expect.poll(() => handled.toSorted((a, b) => a - b)).toEqual(ids)
  })
})

it.each([
  [['--url', 'embedded:'], 'run fenbu server'],
  [['--log', 'postgres://me:hunter2@db/orders'], '--database'],
  [['--database', 'a=sqlite:a.db', '--outbox', 'a=sqlite:b.db'], 'a name of its own'],
  [['--mq', 'redis://me:hunter2@cache'], 'redis'],
])('fenbu console refuses %s at its start', async (flags, reason) => {
  const { exitCode, stderr } = await fenbu('console', ...flags)
  expect([exitCode, stderr]).toEqual([EXIT.USAGE, expect.stringContaining(reason)])
  expect(stderr).not.toContain('hunter2')
})

describe('on a fenbu server', () => locksContract(async () => (await serve()).url))
