import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type RealZooKeeper, startRealZooKeeper } from '../interop/real-zookeeper.ts'
import { type Engine, keepsAnswering } from './keeps-answering.ts'
import { lastLine, Role, runShop, shopFolder } from './shop-process.ts'
import { expectAuditPasses } from './stores.ts'

describe('the shop on a real ZooKeeper', () => {
  let zooKeeper: RealZooKeeper
  let folder: Awaited<ReturnType<typeof shopFolder>>

  beforeAll(async () => {
    zooKeeper = await startRealZooKeeper()
    folder = await shopFolder()
  })

  afterAll(async () => {
    await zooKeeper.stop()
    await folder.remove()
  })

  test('sells by TCC while its providers are killed, and passes its audit', async () => {
    const engines = ['--engines', zooKeeper.url, '--mode', 'tcc']
    const ended = await runShop(folder.path, ...engines, '--orders', '20', '--exit', '--seed', '11').ended
    expect(ended.code, ended.stdout).toBe(0)
    expect(lastLine(ended)).toMatchObject({ orders: 20, accepted: 20 })
    expect(lastLine(ended).engines).toEqual({
      coordination: expect.stringMatching(/^ZooKeeper 3\.8\.0/),
      mq: expect.stringMatching(/^fenbu /),
      databases: expect.stringMatching(/^SQLite 3/),
    })

    await expectAuditPasses(folder.path, 20)
  })
})

describe('the shop on a real ZooKeeper keeps answering', () => {
  keepsAnswering(openZooKeeper, 60_000)
})

async function openZooKeeper(folder: string): Promise<Engine> {
  const zooKeeper = await startRealZooKeeper()
  const broker = await Role.open('fenbu-server.js', ['--data', 'data'], folder)
  return {
    url: `${zooKeeper.url}/shop,amqp://127.0.0.1:${broker.port}`,
    kill: () => zooKeeper.kill(),
    start: () => zooKeeper.start(),
    async stop() {
      await broker.kill()
      await zooKeeper.stop()
    },
  }
}
