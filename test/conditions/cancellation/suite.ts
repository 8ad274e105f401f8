// Runs the cells of this table. They mostly sleep, so many run at once.
import { afterAll, it } from 'vitest'
import { startServer } from '../../../src/testing/index.ts'
import { sharedConsul, sharedEtcd } from '../../interop/shared-engines.ts'
import { startNacosStandIn } from '../../nacos/stand-in.ts'
import { CellProcess, listCells } from '../cells.ts'

/** A process serves further cells for this long, so that the last one still has most of its time limit. */
const REUSE_MS = 20_000

const start = () => ({ child: new CellProcess(), startMs: performance.now() })

export async function cancellationCells(filter, more = {}, test = it.concurrent): Promise<void> {
  const idle = [start()]
  const cells = await listCells(idle[0].child, filter, 'cancellation')

  // With this tick, a session outlasts a cell, so that its expiry cannot be mistaken for a cleanup.
  const server = await startServer({ tickMs: 3_000 })
  afterAll(() => Promise.all([server.close(), ...idle.map(({ child }) => child.stop())]))
  const nacos = await startNacosStandIn({ hasLogin: false })
  afterAll(nacos.stop)
  const resources = {
    ...more,
    fenbu: () => server.url,
    amqp: () => server.amqpUrl,
    etcd: async () => (await sharedEtcd()).url,
    consul: async () => (await sharedConsul()).url,
    nacos: () => nacos.url,
  }

  test.each(cells)('%s', async (_title, cell) => {
    const { child, startMs } = idle.pop() ?? start()
    try {
      await child.run(cell, resources)
    } catch (error) {
      await child.stop()
      throw error
    }
    if (performance.now() - startMs < REUSE_MS) idle.push({ child, startMs })
    else await child.stop()
  })
}
