import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { connect as connectTcp, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/coordination/internal.ts'
import { type FenbuServer, type ServerOptions, startEmbedded, startServer } from '../../src/server/index.ts'

/** Length, protocol version, zxid, time-out of 40 s, no session yet, a password of 16 bytes, not read-only. */
const NEW_SESSION = Buffer.concat([
  Buffer.from([0, 0, 0, 45]),
  Buffer.alloc(12),
  Buffer.from([0, 0, 0x9c, 0x40]),
  Buffer.alloc(8),
  Buffer.from([0, 0, 0, 16]),
  Buffer.alloc(17),
])

describe('a fenbu server', () => {
  it('keeps its identity and its data over restarts', async () => {
    const data = await temporaryFolder()
    const first = await start({ data })
    await withClient(first.url, (client) => client.create('/kept', Uint8Array.of(7)))
    await first.close()
    await first.close()
    const second = await start({ data })
    expect(second.identity).toEqual(first.identity)
    expect(await withClient(second.url, (client) => client.get('/kept'))).toMatchObject({
      data: Uint8Array.of(7),
    })
  })

  it('removes a temporary folder when it ends', async () => {
    const server = await start({ temporary: true })
    expect(existsSync(server.data)).toBe(true)
    await server.close()
    expect(existsSync(server.data)).toBe(false)
  })

  it('locks its folder against other servers, and releases it', async () => {
    const data = await temporaryFolder()
    const first = await start({ data })
    await expect(startServer({ data, port: 0 })).rejects.toMatchObject({ code: 'SERVER_DATA_IN_USE' })
    await expect(startEmbedded({ data, port: 0 })).rejects.toMatchObject({
      code: 'SERVER_DATA_IN_USE',
      outcome: 'not-executed',
      message: expect.stringContaining(data),
    })
    await first.close()
    await start({ data })
  })

  it('warns when it stops after a failure that no listener or logger receives', async () => {
    const { data, url } = await start({ data: await temporaryFolder() })
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
    onTestFinished(() => warn.mockRestore())
    await writeFile(join(data, 'lock.2'), '{}')
    // The first write after the next heartbeat finds that the lock is lost.
    await withClient(url, async (client) => {
      const write = () => {
        client.set('/', Uint8Array.of(1)).catch(() => undefined)
        return warn.mock.calls
      }
      await expect
        .poll(write, { interval: 100 })
        .toContainEqual([
          expect.stringContaining(`the server at ${url} has stopped: `),
          { type: 'FenbuServer', code: expect.any(String) },
        ])
    })
  })

  it('touches nothing in a folder that is not its own', async () => {
    const data = await temporaryFolder()
    await writeFile(join(data, 'thesis.doc'), 'x')
    await expect(startServer({ data, port: 0 })).rejects.toMatchObject({ code: 'SERVER_DATA_FOREIGN' })
    await mkdir(join(data, 'empty'))
    expect(await readdir(data)).toEqual(['empty', 'thesis.doc'])
  })

  it('refuses to start in a directory that has lost its log', async () => {
    const data = await temporaryFolder()
    const first = await start({ data })
    await withClient(first.url, (client) => client.create('/kept', Uint8Array.of(7)))
    await first.close()
    const log = join(data, 'log')
    for (const name of await readdir(log)) await rm(join(log, name))
    const lost = { code: 'SERVER_DATA_INCOMPLETE', message: expect.stringContaining(data) }
    await expect(startServer({ data, port: 0 })).rejects.toMatchObject(lost)
    await rm(log, { recursive: true })
    await expect(startServer({ data, port: 0 })).rejects.toMatchObject(lost)
    expect(existsSync(log), 'nothing was made in its place').toBe(false)
  })

  it('refuses a file with a flipped bit, names the file, and starts once it is restored', async () => {
    const data = await temporaryFolder()
    const first = await start({ data })
    await withClient(first.url, (client) => client.create('/kept', Uint8Array.of(7)))
    await first.close()
    const WAL = 'log/000000000001.wal'
    // The header of the file, the records of its first batch, the identity.
    for (const [name, at] of [
      [WAL, 20],
      [WAL, 560],
      ['identity.json', 30],
    ] as const) {
      const file = join(data, name)
      const whole = await readFile(file)
      const damaged = Buffer.from(whole)
      damaged[at]! ^= 1
      await writeFile(file, damaged)
      await expect(startServer({ data, port: 0 }), `${name} at byte ${at}`).rejects.toMatchObject({
        code: expect.stringMatching(/^(?:STORAGE_(?:CORRUPT|FOREIGN)|SERVER_IDENTITY_CORRUPT)$/),
        outcome: 'not-executed',
        message: expect.stringContaining(file),
      })
      expect((await readFile(file)).equals(damaged), 'it was left as it is').toBe(true)
      await writeFile(file, whole)
    }
    const again = await start({ data })
    expect((await withClient(again.url, (client) => client.get('/kept'))).data).toEqual(Uint8Array.of(7))
  }, 60_000)

  it('initializes its directory again if its first start was interrupted', async () => {
    const data = await temporaryFolder()
    const first = await start({ data })
    await first.close()
    await rename(join(data, 'identity.json'), join(data, 'identity.json.new'))
    const second = await start({ data })
    expect(second.identity).not.toEqual(first.identity)
  })

  it('names a data folder that cannot be made', async () => {
    const data = join(await temporaryFolder(), 'file')
    await writeFile(data, 'x')
    for (const path of [data, join(data, 'below'), '/proc/fenbu/data'])
      await expect(startServer({ data: path, port: 0 })).rejects.toMatchObject({
        code: 'SERVER_DATA_UNUSABLE',
        message: expect.stringContaining(path),
      })
    await expect(startEmbedded({ data, port: 0 })).rejects.toMatchObject({ code: 'SERVER_DATA_UNUSABLE' })
  })

  it('says that its port is taken, and leaves the folder to the next', async () => {
    const data = await temporaryFolder()
    const blocker = createServer()
    await new Promise<void>((resolve) => blocker.listen(0, '127.0.0.1', resolve))
    onTestFinished(() => void blocker.close())
    const { port } = blocker.address() as { port: number }
    await expect(startServer({ data, port })).rejects.toMatchObject({ code: 'HOST_ADDRESS_IN_USE' })
    await start({ data })
  })

  it('listens on loopback only unless configured otherwise', async () => {
    const data = await temporaryFolder()
    await expect(startServer({ data, port: 0, host: '0.0.0.0' })).rejects.toMatchObject({
      code: 'HOST_EXPOSED',
    })
    const open = await start({ data, host: '0.0.0.0', insecure: true })
    await withClient(`fenbu://127.0.0.1:${open.port}`, (client) => client.exists('/'))
  })

  it('closes a connection with an unknown protocol', async () => {
    const server = await start({ temporary: true })
    const socket = connectTcp(server.port, '127.0.0.1', () => socket.write('SSH-2.0-OpenSSH_9.2\r\n'))
    await new Promise<void>((resolve, reject) => {
      socket.on('close', () => resolve())
      socket.on('error', () => resolve())
      socket.on('data', (chunk) => reject(new Error(`it answered ${chunk.toString()}`)))
    })
    await withClient(server.url, (client) => client.exists('/'))
  })

  it('takes no more connections at each of its ports than it may, and of one address', async () => {
    const server = await start({
      temporary: true,
      zookeeperPort: 0,
      maxConnections: 3,
      maxConnectionsPerPeer: 2,
    })
    for (const port of [server.port, server.zookeeperPort!]) {
      await Promise.all([accepted(port), accepted(port)])
      await refused(port)
      await accepted(port, '127.0.0.2')
      await refused(port, '127.0.0.3')
    }
  })

  it.each<[string, object]>([
    ['an option that does not exist', { prot: 1 }],
    ['a port that cannot be', { port: 70_000 }],
    ['a folder together with temporary', { data: 'x', temporary: true }],
    ['a limit of the coordinator that cannot be', { temporary: true, port: 0, coordination: { tickMs: -1 } }],
  ])('refuses %s', async (_title, options) => {
    await expect(startServer(options)).rejects.toMatchObject({ code: expect.stringMatching(/^OPTION_/) })
  })
})

async function start(options: ServerOptions): Promise<FenbuServer> {
  const server = await startServer({ port: 0, drainTimeoutMs: 100, ...options })
  onTestFinished(() => server.close())
  return server
}

/** Resolves once the server speaks ZooKeeper's protocol over a new connection, which stays open. */
async function accepted(port: number, localAddress?: string): Promise<void> {
  await once(knock(port, localAddress), 'data')
}

async function refused(port: number, localAddress?: string): Promise<void> {
  const socket = knock(port, localAddress)
  socket.on('data', () => expect.unreachable('it was accepted'))
  socket.on('error', () => undefined)
  await new Promise((resolve) => socket.on('close', resolve))
}

function knock(port: number, localAddress = '127.0.0.1'): Socket {
  const socket = connectTcp({ port, host: '127.0.0.1', localAddress }, () => socket.write(NEW_SESSION))
  onTestFinished(() => void socket.destroy())
  return socket
}

async function withClient<Result>(
  url: string,
  use: (client: ReturnType<typeof connect>) => Promise<Result>,
): Promise<Result> {
  const client = connect(url)
  try {
    return await use(client)
  } finally {
    await client.close()
  }
}

async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-server-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  return folder
}
