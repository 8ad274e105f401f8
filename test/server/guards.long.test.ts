import { EventEmitter, once } from 'node:events'
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { connect as connectTcp } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import { expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/coordination/index.ts'
import { mapProtocol } from '../../src/kv/protocol.ts'
import { ByteWriter } from '../../src/platform/bytes/index.ts'
import { unauthenticatedBudget } from '../../src/platform/host/connection/memory-budget.ts'
import { diskOperations } from '../../src/platform/host/disk/disk-operations.ts'
import { HeldLocks } from '../../src/platform/host/disk/folder-lock.ts'
import { Connection, HttpListener } from '../../src/platform/host/index.ts'
import { writeMapFrame } from '../../src/protocols/data-sets/index.ts'
import { createBackup, restoreBackup, startServer } from '../../src/server/index.ts'
import { sqliteOf } from '../../src/sql/connection/sqlite/sqlite.ts'
import { freePort } from '../free-port.ts'
import { RawClient } from './coordination/raw-client.ts'
import { logged } from './logged.ts'

const pem = (name) => readFileSync(`test/platform/host/certificates/${name}`)
const pair = (name) => ({ cert: pem(`${name}.crt`), key: pem(`${name}.key`) })
/** Of alice:secret. */
const coordination = { requireAuth: ['alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E='] }

async function started(options) {
  const server = await startServer({ port: 0, ...(!options.data && { temporary: true }), ...options })
  onTestFinished(() => server.close())
  return server
}

function scratch() {
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-guards-'))
  const umask = process.umask(0o022)
  onTestFinished(() => {
    process.umask(umask)
    rmSync(folder, { recursive: true })
  })
  return folder
}

function socketTo(port) {
  const socket = connectTcp(port, '127.0.0.1').on('error', () => {})
  onTestFinished(() => void socket.destroy())
  return socket.resume()
}

/** A length prefix, and all but the last byte of its frame. */
function incompleteFrame(bytes) {
  const frame = Buffer.alloc(4 + bytes - 1)
  frame.writeUInt32BE(bytes)
  return frame
}

it('bounds the incomplete frames of unauthenticated connections together', async () => {
  const { port } = await started({ coordination })
  const alice = connect(`fenbu://alice:secret@127.0.0.1:${port}`)
  onTestFinished(() => alice.close())
  await alice.ready()
  // A ZooKeeper session is granted before the password, and has no handshake timeout.
  const sessions = await Promise.all(Array.from({ length: 20 }, () => RawClient.join(port)))
  const held = vi.spyOn(unauthenticatedBudget, 'change')
  const destroy = vi.spyOn(Connection.prototype, 'destroy')
  onTestFinished(() => void vi.restoreAllMocks())
  await alice.create('/large', new Uint8Array(1_000_000))
  expect(held).not.toHaveBeenCalled()
  for (const { client } of sessions) client.socket.write(incompleteFrame(1_000_000))
  await expect.poll(() => destroy.mock.calls.map(([error]) => error?.code)).toContain('HOST_OVER_BUDGET')
  expect(unauthenticatedBudget.heldBytes).toBeLessThanOrEqual(16 * 2 ** 20)
  await alice.set('/large', new Uint8Array(1_000_000))
  for (const { client } of sessions) client.socket.destroy()
  await expect.poll(() => unauthenticatedBudget.heldBytes).toBe(0)
})

it('closes a connection to the map of a cluster with passwords after its first request', async () => {
  const port = await freePort()
  await started({ port, coordination, cluster: { members: [`127.0.0.1:${port}`], secret: 'x'.repeat(16) } })
  const socket = socketTo(port)
  const writer = new ByteWriter()
  writer.bytes(mapProtocol.preface)
  writeMapFrame(writer, { type: 'get', id: 1, key: 'key', consistency: 0, seen: 0 })
  socket.write(writer.view())
  const [[answer]] = await Promise.all([once(socket, 'data'), once(socket, 'close')])
  expect(String(answer)).toContain('requireAuth')
})

it('serves one HTTP request of a connection at a time, and closes one that pipelines too many', async () => {
  const handle = vi.fn()
  const listener = await HttpListener.open({ host: '127.0.0.1', port: 0 }, handle)
  onTestFinished(() => listener.close({ drainTimeoutMs: 0 }))
  const socket = socketTo(listener.address.port)
  socket.write('GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(100))
  await new Promise((resolve) => socket.once('close', resolve))
  expect(handle).toHaveBeenCalledOnce()
})

it('closes an HTTP connection whose response stays unread', async () => {
  const requests = new EventEmitter()
  const listener = await HttpListener.open({ host: '127.0.0.1', port: 0 }, (...given) =>
    requests.emit('request', ...given),
  )
  onTestFinished(() => listener.close({ drainTimeoutMs: 0 }))
  socketTo(listener.address.port).pause().write('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n')
  const [{ socket }, response] = await once(requests, 'request')
  vi.useFakeTimers({ now: 0, toFake: ['setTimeout', 'clearTimeout', 'setImmediate', 'Date'] })
  const now = vi.spyOn(performance, 'now').mockImplementation(() => Date.now())
  try {
    response.end(Buffer.alloc(64 * 2 ** 20))
    vi.advanceTimersByTime(59_000)
    expect(socket.destroyed).toBe(false)
    vi.advanceTimersByTime(2_000)
    expect(socket.destroyed).toBe(true)
  } finally {
    now.mockRestore()
    vi.useRealTimers()
  }
})

it('creates data directories, backups, restored directories and SQLite files for their owner only', async () => {
  const folder = scratch()
  const warnings = logged('warning')
  const server = await started({ data: join(folder, 'data') })
  const tree = connect(server.url)
  await tree.create('/private', new Uint8Array(1))
  await tree.close()
  const backup = join(folder, 'a.backup')
  await createBackup(backup, { servers: [`127.0.0.1:${server.port}`] })
  await restoreBackup(backup, {
    data: [join(folder, 'restored')],
    ledger: join(folder, 'ledger'),
    newLedger: true,
  })
  const database = (await sqliteOf(`sqlite:${join(folder, 'sessions.db')}`)).connect()
  database.exec('pragma journal_mode = wal; create table secrets (value)')
  // A file may disappear while the server runs.
  const modeOf = (name) => statSync(join(folder, name), { throwIfNoEntry: false })?.mode ?? 0
  const names = readdirSync(folder, { recursive: true })
  expect(names).toEqual(expect.arrayContaining(['data/log', 'restored/log', 'sessions.db-wal']))
  expect(names.filter((name) => modeOf(name) & 0o077 && !name.endsWith('.alive'))).toEqual([])
  database.close()
  await server.close()
  expect(warnings.filter(({ problem }) => problem.includes(folder))).toEqual([])
})

it('creates a file for its owner only in a directory that others can enter', () => {
  const folder = scratch()
  chmodSync(folder, 0o755)
  const operations = diskOperations(new HeldLocks())
  operations.close(operations.open(join(folder, 'segment'), 'create'))
  expect(statSync(join(folder, 'segment')).mode & 0o777).toBe(0o600)
})

it('warns of a data directory that others can enter, and leaves its mode', async () => {
  const data = scratch()
  chmodSync(data, 0o755)
  const warnings = logged('warning')
  await (await started({ data })).close()
  expect(warnings).toContainEqual(
    expect.objectContaining({ problem: expect.stringContaining(`${data} (mode 755)`) }),
  )
  expect(statSync(data).mode & 0o777).toBe(0o755)
})

it('logs refused certificates with their client, on TCP and HTTP ports', async () => {
  const tls = { ...pair('server'), ca: pem('ca.crt'), requireClientCertificate: true }
  const { port } = await started({ tls })
  const https = await HttpListener.open({ host: '127.0.0.1', port: 0, tls }, () => {})
  onTestFinished(() => https.close())
  const records = logged('login.refused')
  const dial = (to, own) =>
    new Promise((resolve) =>
      connectTls({ host: '127.0.0.1', port: to, ca: tls.ca, ...own })
        .on('error', () => {})
        .on('close', resolve)
        .resume(),
    )
  // A probe that only connects is not logged.
  await once(socketTo(port).end(), 'close')
  for (const to of [port, https.address.port])
    for (const [own, reason] of [
      [pair('untrusted'), /^UNABLE_TO_|SELF_SIGNED/],
      [{}, /DID_NOT_RETURN_A_CERTIFICATE/],
    ]) {
      await dial(to, own)
      await expect.poll(() => records.length).toBeGreaterThan(0)
      expect(records.splice(0)).toEqual([
        {
          event: 'login.refused',
          protocol: 'tls',
          client: expect.stringMatching(/^127.0.0.1:[1-9]/),
          reason: expect.stringMatching(reason),
        },
      ])
    }
})

it('logs at most ten refused certificates in a window of the log', async () => {
  const tls = { ...pair('server'), ca: pem('ca.crt'), requireClientCertificate: true }
  const server = await started({ tls })
  const records = logged('login.refused')
  const startedMs = performance.now()
  for (let client = 0; client < 25; client++) {
    const socket = connectTls({ host: '127.0.0.1', port: server.port, ca: tls.ca }).resume()
    await once(socket, 'error')
  }
  await server.close()
  // The first window may have begun in an earlier test.
  const windows = 2 + Math.floor((performance.now() - startedMs) / 10_000)
  expect(records.length).toBeGreaterThan(0)
  expect(records.length).toBeLessThanOrEqual(10 * windows)
})

it('keeps its certificate when an expired one is reloaded', async () => {
  const server = await started({ tls: pair('server') })
  await expect(server.reloadTls({ cert: pem('expired.crt') })).rejects.toMatchObject({
    code: 'HOST_TLS_INVALID',
    message: expect.stringContaining('valid only from'),
  })
  const socket = connectTls({ host: '127.0.0.1', port: server.port, ca: pem('ca.crt') })
  await once(socket, 'secureConnect')
  socket.destroy()
})

it('warns of a start with an expired certificate', async () => {
  const warnings = logged('warning')
  await started({ tls: { cert: pem('expired.crt'), key: pem('server.key') } })
  expect(warnings).toContainEqual(
    expect.objectContaining({ problem: expect.stringMatching(/valid only from .* 2021/) }),
  )
})

it('aborts the start of a member that waits for its cluster, and releases its port and directory', async () => {
  const ports = [await freePort(), await freePort()]
  const members = ports.map((port) => `127.0.0.1:${port}`)
  const folder = scratch()
  const optionsOf = (at) => ({ port: ports[at], data: join(folder, `${at}`), cluster: { members } })
  const abortStart = async (isDue) => {
    const controller = new AbortController()
    const monitoringPort = await freePort()
    const starting = startServer({ ...optionsOf(0), monitoringPort }, { signal: controller.signal })
    const readiness = () =>
      fetch(`http://127.0.0.1:${monitoringPort}/metrics`).then(
        (reply) => reply.text(),
        () => '',
      )
    await expect.poll(readiness).toContain(isDue)
    controller.abort(new Error('stop'))
    await expect(starting).rejects.toThrow('stop')
  }
  await expect(startServer(optionsOf(0), { signal: AbortSignal.abort(new Error('stop')) })).rejects.toThrow(
    'stop',
  )
  await abortStart('fenbu_server_connections{')
  // After a restart the member waits for a quorum instead of the bootstrap.
  const servers = await Promise.all([0, 1].map((at) => startServer(optionsOf(at))))
  await Promise.all(servers.map((server) => server.close()))
  await abortStart('group="kv"')
})
