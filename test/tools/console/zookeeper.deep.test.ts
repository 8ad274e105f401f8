import { expect, it, onTestFinished } from 'vitest'
import { startRealZooKeeper } from '../../interop/real-zookeeper.ts'
import { startConsole } from './client.ts'

// A ZooKeeper server without a quorum serves no client, so the console cannot tell that from a server that is down.
it('lists a ZooKeeper that does not serve, until it is back', async () => {
  const zookeeper = await startRealZooKeeper()
  onTestFinished(() => zookeeper.stop())
  const url = `zookeeper://127.0.0.1:${zookeeper.port}`
  const page = await startConsole(['--coordination', url, '--timeout-ms', '2000'])
  await expect.poll(page.problems).toEqual([])
  await zookeeper.kill()
  await expect
    .poll(page.problems)
    .toContainEqual(expect.objectContaining({ code: 'source-down', severity: 'critical' }))
  await zookeeper.start()
  await expect.poll(page.problems).toEqual([])
})
