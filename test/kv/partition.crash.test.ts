import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createConnection, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { connectDataSets } from '../../src/kv/index.ts'
import { CLI } from '../built-package.ts'
import { freePort } from '../free-port.ts'
import type { Loose } from './ap-contract.ts'

const MEMBERS = [0, 1, 2]
const ISOLATED = 2
/** The preface of the peer protocol, and the length of the first frame. */
const HEADER_BYTES = 12

/** Three server processes that reach each other only through relays, so that one of them can be cut off. */
async function startCluster() {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-partition-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const ports = await Promise.all(MEMBERS.map(freePort))
  const relayPorts = await Promise.all(MEMBERS.map(freePort))
  const addresses = relayPorts.map((port) => `127.0.0.1:${port}`)
  const crossing = new Set<Socket>()
  let isSplit = false

  /** The first frame of a peer holds the address of its sender. */
  function relay(from: Socket, to: number, first: Buffer): void {
    if (first.length < HEADER_BYTES || first.length < HEADER_BYTES + first.readUInt32BE(8)) {
      from.once('data', (more) => relay(from, to, Buffer.concat([first, more])))
      return
    }
    const crosses = to === ISOLATED || first.includes(addresses[ISOLATED]!)
    if (crosses && isSplit) {
      from.destroy()
      return
    }
    if (crosses) crossing.add(from)
    const onward = createConnection({ port: ports[to]!, host: '127.0.0.1', noDelay: true })
    onward.on('error', () => undefined).on('close', () => from.destroy())
    from.on('close', () => onward.destroy())
    onward.write(first)
    from.pipe(onward).pipe(from)
  }

  for (const to of MEMBERS) {
    const server = createServer({ noDelay: true }, (from) =>
      relay(
        from.on('error', () => undefined),
        to,
        Buffer.alloc(0),
      ),
    )
    await once(server.listen(relayPorts[to], '127.0.0.1'), 'listening')
    onTestFinished(() => void server.close())
  }

  function start(member: number, ...more: string[]) {
    const flags = [
      '--port',
      `${ports[member]}`,
      '--data',
      join(folder, `${member}`),
      '--address',
      addresses[member]!,
    ]
    const child = spawn(process.execPath, [CLI, 'server', ...flags, ...more, '--cluster', addresses.join()])
    const closed = once(child, 'close')
    const server = {
      ready: Promise.race([once(child.stdout, 'data'), closed]),
      log: '',
      async kill() {
        child.kill('SIGKILL')
        await closed
      },
    }
    child.stderr.on('data', (text) => {
      server.log += text
    })
    onTestFinished(() => server.kill())
    return server
  }

  function split(to: boolean): void {
    isSplit = to
    for (const socket of to ? crossing : []) socket.destroy()
  }

  const servers = MEMBERS.map((member) => start(member))
  await Promise.all(servers.map(({ ready }) => ready))
  return { servers, start, split, ports, addresses }
}

it('in a partition the minority refuses CP and serves AP, also after kill -9, and all converge', async () => {
  const { servers, start, split, ports, addresses } = await startCluster()
  const [majority, minority] = [0, ISOLATED].map((member) => {
    const data = connectDataSets(`fenbu://127.0.0.1:${ports[member]}`, { timeoutMs: 60_000 })
    onTestFinished(() => data.close())
    return {
      balances: data.open<number>('balances', { consistency: 'cp' }),
      visitors: data.open('visitors', { consistency: 'ap', type: 'counter', convergeMs: 1_000 }),
      online: data.open('online', { consistency: 'ap', type: 'set' }),
      banner: data.open('banner', { consistency: 'ap', type: 'register' }),
    }
  }) as [Loose, Loose]
  await majority.balances.put('alice', 100)
  await majority.online.add('alice')
  await expect.poll(() => minority.online.has('alice')).toBe(true)
  expect((await minority.balances.get('alice')).value).toBe(100)

  split(true)
  // The first attempt may end as unknown, if the isolated server was the leader.
  await expect
    .poll(() => majority.balances.put('alice', 50).catch(() => undefined))
    .toMatchObject({ done: true })
  const briefly = { timeoutMs: 300 }
  await expect(minority.balances.put('bob', 1, briefly)).rejects.toMatchObject({
    code: expect.toBeOneOf(['KV_UNAVAILABLE', 'KV_UNKNOWN', 'KV_TIMEOUT']),
  })
  for (const read of ['linearizable', { maxStalenessMs: 1 }])
    await expect(minority.balances.get('alice', { ...briefly, read })).rejects.toMatchObject({
      code: 'KV_UNAVAILABLE',
    })
  expect((await minority.balances.get('alice', { read: 'local' })).value).toBe(100)

  await Promise.all([majority.visitors.increment(1), minority.visitors.increment(10)])
  await Promise.all([majority.online.delete('alice'), minority.online.add('bob')])
  await Promise.all([majority.banner.set('north'), minority.banner.set('south')])
  await servers[ISOLATED]!.kill()
  servers[ISOLATED] = start(ISOLATED)
  expect(await minority.visitors.get()).toBe(10)
  expect(await minority.visitors.increment(100)).toBe(110)
  await expect
    .poll(() => majority.visitors.status())
    .toMatchObject({ converged: false, lagging: [{ address: addresses[ISOLATED] }] })
  await expect
    .poll(() => servers[0]!.log)
    .toMatch(/have not converged with member .* convergeMs of \\"visitors\\"/)
  expect((await majority.online.status()).tombstones).toBe(1)

  split(false)
  for (const side of [majority, minority]) {
    await expect.poll(() => side.visitors.get()).toBe(111)
    await expect.poll(() => side.visitors.status()).toMatchObject({ converged: true })
    await expect.poll(() => side.online.status()).toMatchObject({ tombstones: 0 })
    expect(await side.online.values()).toEqual(['bob'])
    expect((await side.banner.status()).discardedWrites).toBe(1)
    expect((await side.balances.get('alice')).value).toBe(50)
  }
  expect(await minority.banner.get()).toBe(await majority.banner.get())

  await Promise.all(servers.map((server) => server.kill()))
  await start(0, '--ready-without-majority').ready
  expect(await majority.visitors.get()).toBe(111)
})
