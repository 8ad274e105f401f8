// Runs the cells of this table. Those of a module share a process, because starting one takes longer than most cells.
import { afterAll, describe, it } from 'vitest'
import { startServer } from '../../../src/testing/index.ts'
import { sharedConsul, sharedEtcd } from '../../interop/shared-engines.ts'
import { startNacosStandIn } from '../../nacos/stand-in.ts'
import { CellProcess, inNewProcess, listCells } from '../cells.ts'

export async function reentryCells(filter, more = {}): Promise<void> {
  const cells = await inNewProcess((child) => listCells(child, filter, 'reentry'))
  const server = await startServer()
  afterAll(() => server.close())
  const nacos = await startNacosStandIn({ hasLogin: false })
  afterAll(nacos.stop)
  const resources = {
    ...more,
    sharedServer: () => ({ url: server.url, amqpUrl: server.amqpUrl }),
    fenbu: () => server.url,
    amqp: () => server.amqpUrl,
    etcd: async () => (await sharedEtcd()).url,
    consul: async () => (await sharedConsul()).url,
    nacos: () => nacos.url,
  }

  describe.concurrent.each([...new Set(cells.map(([, cell]) => cell.module))])('%s', (module) => {
    let child: CellProcess | undefined
    async function stop(): Promise<void> {
      await child?.stop()
      child = undefined
    }
    afterAll(stop)

    const own = cells.filter(([, cell]) => cell.module === module)
    it.each(own)('%s', { concurrent: false }, async (_title, cell) => {
      child ??= new CellProcess()
      const needs = [...cell.needs, 'sharedServer']
      await child
        .run({ ...cell, needs }, resources)
        .catch((error) => stop().then(() => Promise.reject(error)))
    })
  })
}
