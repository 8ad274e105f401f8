import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { expect, it, onTestFinished, vi } from 'vitest'
import { peerTimers } from '../../src/platform/host/index.ts'
import { namedWait } from '../named-wait.ts'
import { databases, failure } from './databases.ts'

const made = databases('postgres')
const CONNECT_TIMEOUT_MS = 100_000
const CHECK_TIMEOUT_MS = CONNECT_TIMEOUT_MS + 5_000

it.each([
  ['layout', 'from fenbu_layout'],
  ['schema', 'from pg_attribute'],
])(
  'a check of the %s closes a silent connection at its deadline, and the next one works',
  async (_, mark) => {
    const proxy = await startProxy(await made.url())
    const db = made.sharded({
      sources: { ds0: proxy.url },
      tables: { orders: { key: 'id' } },
      connectTimeoutMs: CONNECT_TIMEOUT_MS,
    })
    await db.schema.createTable('orders').addColumn('id', 'integer').execute()
    const orders = db.selectFrom('orders').selectAll()

    // The earlier checks become outdated, so the next statement waits for new ones.
    const realNow = performance.now.bind(performance)
    const now = vi.spyOn(performance, 'now').mockImplementation(() => realNow() + 1_000)
    const after = vi.spyOn(peerTimers, 'after')
    onTestFinished(() => {
      now.mockRestore()
      after.mockRestore()
    })
    const silenced = proxy.silence(mark)
    const failing = failure(orders)
    const socket = await namedWait('the check', silenced)
    const closed = new Promise((resolve) => socket.once('close', resolve))

    for (const [delayMs, expire] of after.mock.calls) if (delayMs === CHECK_TIMEOUT_MS) expire()
    expect(await namedWait('the failure of the statement', failing)).toMatchObject({
      code: 'DAL_UNAVAILABLE',
      message: expect.stringContaining(
        `ds0 has not answered a check of its layout or schema within ${CHECK_TIMEOUT_MS} ms`,
      ),
    })
    await namedWait('the end of the silent connection', closed)
    expect(await orders.execute()).toEqual([])
  },
)

/** A TCP proxy. After `silence`, the first connection that sends `mark` carries no more requests. */
async function startProxy(url: string) {
  let armed: { mark: string; strike(socket): void } | undefined
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: '127.0.0.1', port: Number(new URL(url).port), noDelay: true })
    let isSilent = false
    near.on('data', (bytes) => {
      if (armed && bytes.includes(armed.mark)) {
        armed.strike(near)
        armed = undefined
        isSilent = true
      }
      if (!isSilent) far.write(bytes)
    })
    near.on('error', () => {}).on('close', () => far.destroy())
    far.on('error', () => {}).pipe(near)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return {
    url: Object.assign(new URL(url), { port: server.address().port }).href,
    silence: (mark: string) => new Promise((strike) => (armed = { mark, strike })),
  }
}
