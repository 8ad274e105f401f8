import { describe, expect, it, onTestFinished } from 'vitest'
import { operations as op } from '../../../src/protocols/zookeeper/index.ts'
import type { Session } from '../../../src/protocols/zookeeper/internal.ts'
import { CloseQueue } from '../../../src/server/coordination/core/serving/close-queue.ts'
import { startEmbedded } from '../../coordination/embedded-engine.ts'
import { RawClient } from './raw-client.ts'

const owning = (count: number): Session =>
  ({ ephemerals: new Set(Array.from({ length: count }, (_, i) => `${i}`)) }) as unknown as Session

describe('sessions of many nodes that are closed together', () => {
  it('end one at a time; small ones do not wait, and a closed connection delays none', async () => {
    const endings = new CloseQueue((action) => void setImmediate(action))
    const [first, gone, last, small] = [owning(2_000), owning(2_000), owning(2_000), owning(1)]
    const begun: string[] = []
    for (const [name, session] of Object.entries({ first, gone, last, small }))
      endings.enqueue(session, () => begun.push(name))
    expect(begun).toEqual(['first', 'small'])
    endings.finished(gone)
    endings.finished(small)
    endings.finished(first)
    expect(begun, 'other requests are served').toHaveLength(2)
    await new Promise(setImmediate)
    expect(begun).toEqual(['first', 'small', 'last'])
    endings.finished(last)
    endings.enqueue(gone, () => begun.push('again'))
    expect(begun.at(-1)).toBe('again')
  })

  it('are all answered, and leave nothing', async () => {
    const engine = await startEmbedded()
    onTestFinished(() => engine.stop())
    const clients = await Promise.all(
      Array.from({ length: 5 }, async () => (await RawClient.join(engine.port)).client),
    )
    const create = { path: '/e-', data: null, acl: [OPEN], flags: 3 }
    const creates = new Array(1_500).fill({ operation: op.create, request: create })
    for (const client of clients)
      expect(await client.request(1, op.multi, creates)).toMatchObject({ error: 0 })
    clients.at(-1)!.end()
    const closing = clients.slice(0, -1)
    for (const client of closing) client.send(2, op.closeSession, undefined)
    for (const client of closing) {
      expect(await client.next()).toMatchObject({ xid: 2, error: 0 })
      await client.closed
    }
    expect(engine.server.status().ephemeralCount).toBe(1_500)
  })
})

it('a client that closes its session with unread responses receives them all', async () => {
  const engine = await startEmbedded()
  onTestFinished(() => engine.stop())
  const { client } = await RawClient.join(engine.port)
  await client.create('/large', new Uint8Array(1_000_000), 1)
  const reads = 12
  client.socket.pause().cork()
  // The reads wait behind a write, so all that follows is taken before their answers fill the connection.
  client.send(0, op.create, { path: '/first', data: null, acl: [OPEN], flags: 0 })
  for (let xid = 1; xid <= reads; xid++) client.send(xid, op.getData, { path: '/large', watch: false })
  client.send(reads + 1, op.create, { path: '/last', data: null, acl: [OPEN], flags: 0 })
  client.send(reads + 2, op.closeSession, undefined)
  client.socket.uncork()
  await expect.poll(() => engine.server.status().ephemeralCount).toBe(0)
  client.socket.resume()
  for (let xid = 0; xid <= reads + 2; xid++) expect(await client.next()).toMatchObject({ xid, error: 0 })
  await client.closed
})

const OPEN = { permissions: 31, id: { scheme: 'world', id: 'anyone' } }
