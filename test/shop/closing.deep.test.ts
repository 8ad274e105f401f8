import { type AddressInfo, createServer } from 'node:net'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { HELP, readShopOptions } from '../../examples/shop/src/cli/options.ts'
import { refusedAddress } from '../free-port.ts'
import { audit, isAlive, printedPids, runShop, shopFolder } from './shop-process.ts'

/** Enough orders that the interrupt always comes before the end. */
const NEVER_DONE = ['--orders', '1000000']

describe('closing the shop', { timeout: 180_000 }, () => {
  let folder: Awaited<ReturnType<typeof shopFolder>>

  beforeEach(async () => {
    folder = await shopFolder()
  })

  afterEach(() => folder.remove())

  test('when the supervisor is killed its processes end; the run opens again, and Ctrl-C drains the gateway first', async () => {
    const first = runShop(folder.path, '--run', 'twice')
    await first.printed(/Ctrl-C/)
    const pids = printedPids(first.stdout)
    await first.kill()
    await expect.poll(() => pids.filter(isAlive)).toEqual([])

    const other = createServer()
    await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve))
    const { port } = other.address() as AddressInfo
    const shop = runShop(folder.path, '--run', 'twice', '--port', `${port}`)
    const [, url] = await shop.printed(/curl -s -X POST (http:\S+)\/orders[\s\S]*Ctrl-C/)
    expect(shop.stdout, 'it opens although its port is taken').toContain(
      `port ${port} is taken by another program`,
    )
    expect((await fetch(`${url}/health`)).status).toBe(200)
    await new Promise((resolve) => other.close(resolve))
    // One signal from the terminal and one from npm. The process is suspended until both are pending.
    for (const signal of ['SIGSTOP', 'SIGINT', 'SIGTERM', 'SIGCONT'] as const) shop.child.kill(signal)
    const { code, stdout } = await shop.ended
    expect(code).toBe(0)
    expect(stdout).toMatch(
      /gateway drained[\s\S]*order-1, order-2 drained[\s\S]*stock-1, stock-2 drained[\s\S]*server drained/,
    )
    await expect.poll(() => printedPids(stdout).filter(isAlive)).toEqual([])

    const stores = await audit(folder.path)
    expect([stores.code, JSON.parse(stores.stdout)]).toMatchObject([
      0,
      { accepted: 6, stored: 6, missing: 0 },
    ])
  })

  test('Ctrl-C while it opens closes what is open already', async () => {
    const shop = runShop(folder.path, ...NEVER_DONE)
    await shop.printed(/server +pid/)
    const { code, stdout } = await shop.interrupt()
    expect(code).toBe(130)
    expect(stdout).toContain('server drained')
    expect(stdout).not.toContain('curl')
    await expect.poll(() => printedPids(stdout).filter(isAlive)).toEqual([])
  })

  test('Ctrl-C in a terminal, which reaches every process of the group, is one orderly end', async () => {
    const shop = runShop(folder.path, ...NEVER_DONE, { ownGroup: true })
    await shop.printed(/✓ orders and stock/)
    const { code, stdout } = await shop.interruptGroup()
    expect(code).toBe(130)
    expect(stdout).not.toContain('ended with')
    await expect.poll(() => printedPids(stdout).filter(isAlive)).toEqual([])
  })

  test('it shuts down when its standard output is closed', async () => {
    const shop = runShop(folder.path, ...NEVER_DONE)
    await shop.printed(/server +pid/)
    shop.child.stdout?.destroy()
    const { code, stderr } = await shop.ended
    expect([code, stderr]).toEqual([130, ''])
  })

  test('a wrong command line is refused with what is allowed, in two lines', async () => {
    const { code, stderr } = await runShop(folder.path, '--orders', 'many').ended
    expect(code).toBe(2)
    expect(stderr).toContain('--orders is "many"; allowed: a whole number from 1 to 1000000')
    expect(stderr).toMatch(/npm start -- --help\n$/)
    expect(stderr.trimEnd().split('\n')).toHaveLength(2)
    for (const engines of ['eureka://a', 'amqp://a,amqp://b', 'fenbu://a,zookeeper://b', 'amqp://a,http://b'])
      expect(() => readShopOptions(['--engines', engines], new Date())).toThrow('allowed: zookeeper://')
    expect(() => readShopOptions(['--mail', 'smtp://nobody'], new Date())).toThrow('allowed: smtp://')
  })

  test('--cluster takes 3 or 5, and excludes an external coordinator', () => {
    const read =
      (...args: string[]) =>
      () =>
        readShopOptions(args, new Date())
    for (const size of ['1', '2', '4', 'three']) expect(read('--cluster', size)).toThrow('allowed: 3 or 5')
    expect(read('--cluster', '3', '--engines', 'zookeeper://a')).toThrow('leave one of them out')
    expect(read('--cluster', '3', '--engines', 'amqp://a')()).toMatchObject({
      cluster: 3,
      engines: { mq: 'amqp://a' },
    })
  })

  test('--engines takes a coordinator, a broker, or both, each with several hosts', () => {
    const read = (text: string) => readShopOptions(['--engines', text], new Date())
    expect(read('zookeeper://a:1,b:2/path,amqp://c:3,d:4/v')).toMatchObject({
      engines: { coordination: 'zookeeper://a:1,b:2/path', mq: 'amqp://c:3,d:4/v' },
    })
    expect(read('amqps://a')).toMatchObject({ engines: { coordination: undefined, mq: 'amqps://a' } })
  })

  test('databases, modes and shapes that do not go together are refused', () => {
    const read = (line: string) => () => readShopOptions(line.split(' '), new Date())
    expect(read('--mode 3pc')).toThrow('allowed: xa, tcc, saga, message')
    expect(read('--shape monolith --cluster 3')).toThrow('leave one of them out')
    for (const engines of ['sqlite://a', 'sqlite://a,sqlite://a', 'mysql://a,postgres://b,mysql://c'])
      expect(read(`--engines ${engines}`)).toThrow('allowed: ')
  })

  test('--help explains every option', () => {
    expect(readShopOptions(['--help'], new Date())).toBe('help')
    for (const option of [
      'engines',
      'mode',
      'lock',
      'shape',
      'cluster',
      'port',
      'orders',
      'burst',
      'exit',
      'mail',
      'concurrency',
      'seed',
      'stock',
      'run',
    ])
      expect(HELP).toMatch(new RegExp(`^  --${option} .{20,}`, 'm'))
  })

  test('an unreachable coordinator is reported with advice', async () => {
    const url = `zookeeper://${await refusedAddress()}`
    const { code, stdout } = await runShop(folder.path, '--engines', url).ended
    expect(code).toBe(1)
    expect(stdout).toMatch(new RegExp(`cannot connect to an engine: .*${url}.*--engines`, 's'))
    expect(stdout).toContain('ECONNREFUSED')
  })
})
