// Runs the cells of this table, each in a process of its own. They mostly sleep, so many run at once.
import { afterAll, it } from 'vitest'
import { startServer } from '../../../src/testing/index.ts'
import { sharedConsul, sharedEtcd } from '../../interop/shared-engines.ts'
import { startNacosStandIn } from '../../nacos/stand-in.ts'
import { inNewProcess, listCells } from '../cells.ts'

export async function closingCells(filter, more = {}): Promise<void> {
  const cells = await inNewProcess((child) => listCells(child, filter, 'closing'))

  // Not in the cell's process, which it would keep alive.
  const server = await startServer()
  afterAll(() => server.close())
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

  it.concurrent.each(cells)('%s', (_title, cell) => inNewProcess((child) => child.run(cell, resources)))
}
