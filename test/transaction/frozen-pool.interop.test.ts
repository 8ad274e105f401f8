import { expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/index.ts'
import { nodeUnrefTimers } from '../../src/platform/engines/index.ts'
import { FROZEN_MS } from '../../src/platform/sql/pool/freeze-watch.ts'
import { declarePoolReserve, openInbox } from '../../src/transaction/index.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { emittedWarnings } from '../mq/emitted-warnings.ts'
import { closing } from '../platform/orm/databases.ts'
import { gate } from './manual-timeout.ts'
import { openPgPool } from './pools.ts'

const SIZE = 4

/** Once `running` handlers have begun, each queries the pool. A pool counts as frozen after a second. */
async function startHandlers({ running, reserve, handlerTimeoutMs, listens }) {
  const { after } = nodeUnrefTimers
  const spy = vi.spyOn(nodeUnrefTimers, 'after')
  spy.mockImplementation((ms, action) => after(ms === FROZEN_MS ? 1_000 : ms, action))
  onTestFinished(() => spy.mockRestore())
  const warnings = emittedWarnings()

  const pool = await openPgPool({ connectionString: (await sharedPostgres()).url, max: SIZE })
  if (reserve) declarePoolReserve(pool, reserve)
  const inbox = await closing(openInbox(pool))
  const listener = listens && (await pool.connect())
  onTestFinished(() => void listener?.release())
  const app = await closing(connect('embedded:'))
  const [begun, givenUp] = [gate(), gate()]
  onTestFinished(givenUp.open)

  let started = 0
  const handler = inbox.idempotent('delivery', async () => {
    const isLast = ++started === running
    if (isLast) begun.open()
    await begun.opened

    // With LISTEN, only one caller waits in the driver's queue.
    await Promise.race([...(listens && !isLast ? [] : [pool.query('select 1')]), givenUp.opened])
  })
  const orders = app.queue('orders')
  await Promise.all(Array.from({ length: SIZE }, (_, id) => orders.send(id)))
  await orders.consume(handler, {
    concurrency: listens ? running : SIZE,
    ...(handlerTimeoutMs && { handlerTimeoutMs }),
  })

  const poolWarnings = () => warnings.filter(({ type }) => type === 'FenbuPool').map(({ problem }) => problem)
  return { status: () => app.status.mq.consumers[0], poolWarnings, giveUp: givenUp.open }
}

it.each([undefined, 600_000])(
  'a frozen pool is reported until it recovers, with a handlerTimeoutMs of %s',
  async (handlerTimeoutMs) => {
    const { status, poolWarnings, giveUp } = await startHandlers({ running: SIZE, handlerTimeoutMs })
    const report = expect.stringMatching(/the pool of pg \(size 4\) is frozen.*declarePoolReserve/)
    await expect.poll(status).toMatchObject({ problem: report, handled: 0 })
    expect(poolWarnings()).toEqual([report])
    expect(FROZEN_MS).toBeLessThan(30_000)

    giveUp()
    await expect.poll(status).toMatchObject({ problem: undefined, handled: SIZE })
  },
)

it('a frozen pool is reported also if the application holds one of its connections', async () => {
  const { status, poolWarnings, giveUp } = await startHandlers({ running: SIZE - 1, listens: true })
  await expect.poll(() => status().problem).toMatch(/is frozen/)
  expect(poolWarnings()).toHaveLength(1)

  giveUp()
  await expect.poll(status).toMatchObject({ problem: undefined, handled: SIZE })
})

it('a declared reserve keeps the pool from freezing', async () => {
  const { status, poolWarnings } = await startHandlers({ running: SIZE - 1, reserve: 1 })
  await expect.poll(status).toMatchObject({ problem: undefined, handled: SIZE })
  expect(poolWarnings()).toEqual([])
})
