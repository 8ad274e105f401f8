import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { connect as connectTcp, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/coordination/internal.ts'

const MAIN = new URL('../../dist/cli/main.js', import.meta.url).pathname
const DESCRIPTORS = 120
/** Each write takes a good part of a segment: the log opens file after file. */
const WRITE_BYTES = 900_000
const WRITES = 24
/** Length, protocol version, zxid, time-out of 40 s, no session yet, a password of 16 bytes, not read-only. */
const HANDSHAKE = Buffer.concat([
  Buffer.from([0, 0, 0, 45]),
  Buffer.alloc(12),
  Buffer.from([0, 0, 0x9c, 0x40]),
  Buffer.alloc(8),
  Buffer.from([0, 0, 0, 16]),
  Buffer.alloc(17),
])

it.skipIf(process.platform !== 'linux')(
  'a server whose descriptors one peer uses up keeps writing for connected clients, and accepts other peers',
  async () => {
    const { server, port } = await startServer()
    const client = connect(`fenbu://127.0.0.1:${port}`)
    onTestFinished(() => client.close())
    await client.ready()
    const flood = await Promise.all(Array.from({ length: 2 * DESCRIPTORS }, () => open(port)))
    const kept = flood.filter((socket) => !socket.closed).length
    expect(kept).toBeLessThan(DESCRIPTORS)
    expect((await open(port, '127.0.0.2')).closed).toBe(false)
    await client.create('/written', new Uint8Array(1))
    for (let i = 0; i < WRITES; i++) await client.set('/written', new Uint8Array(WRITE_BYTES))
    expect(server.exitCode).toBeNull()
    for (const socket of flood) socket.destroy()
    const later = connect(`fenbu://127.0.0.1:${port}`)
    onTestFinished(() => later.close())
    await later.ready()
  },
  60_000,
)

async function startServer(): Promise<{ server: ChildProcess; port: number }> {
  const data = await mkdtemp(join(tmpdir(), 'fenbu-descriptors-'))
  const command = `ulimit -n ${DESCRIPTORS}; exec "$0" "$@"`
  const args = ['-c', command, process.execPath, MAIN, 'server', '--port', '0', '--data', data]
  const server = spawn('sh', args, { stdio: ['ignore', 'pipe', 'inherit'] })
  onTestFinished(async () => {
    server.kill('SIGKILL')
    if (server.exitCode === null && server.signalCode === null) await once(server, 'exit')
    await rm(data, { recursive: true, force: true })
  })
  const [line] = (await once(server.stdout!, 'data')) as [Buffer]
  return { server, port: Number(/:(\d+) \(data/.exec(line.toString())?.[1]) }
}

/** A socket that the server has kept, or closed. */
async function open(port: number, localAddress = '127.0.0.1'): Promise<Socket> {
  const socket = connectTcp({ port, host: '127.0.0.1', localAddress })
  onTestFinished(() => void socket.destroy())
  socket.on('error', () => socket.destroy())
  socket.write(HANDSHAKE)
  await new Promise<void>((resolve) => {
    socket.once('close', () => resolve())
    socket.once('data', () => resolve())
  })
  return socket
}
