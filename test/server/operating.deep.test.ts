import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer, connect as dial } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../src/index.ts'
import { askServer } from '../../src/server/cluster/peers/index.ts'
import { createBackup, restoreBackup, startServer } from '../../src/server/index.ts'
import { freePort } from '../free-port.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { range } from './backup-workload.ts'
import { followOperatingPages } from './operating.ts'

test.each([
  ['zab', 'zab'],
  ['paxos', 'paxos'],
  ['standalone', 'raft'],
  ['raft', 'standalone'],
  ['standalone', 'standalone'],
  ['zab', 'raft'],
])('the operating pages lead from %s to %s', followOperatingPages)

test('fenbu cluster add survives a copy of snapshots and pages that takes many election timeouts', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-add-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const ports = await Promise.all(range(0, 4).map(freePort))
  const [a, b, proxied] = ports.map((port) => `127.0.0.1:${port}`)
  const mq = { memoryBytes: 12 * 2 ** 20 }
  const start = async (i, data, address) => {
    const cluster = { members: [a, b, proxied], address, onProblem() {} }
    const server = await startServer({ port: ports[i], data: join(folder, data), mq, cluster })
    onTestFinished(() => server.close())
    return server
  }
  // A restored cluster has no log, so the new member needs the snapshots.
  const source = await startServer({ temporary: true, port: 0, mq })
  const app = await connect(source.url)
  await Promise.all(range(0, 800).map(() => app.queue('orders').send('x'.repeat(10_000))))
  await app.close()
  const file = join(folder, 'backup')
  await createBackup(file, { servers: [`127.0.0.1:${source.port}`] }).finally(() => source.close())
  const data = [join(folder, 'a'), join(folder, 'b')]
  await restoreBackup(file, { data, cluster: [a, b], ledger: join(folder, 'ledger'), newLedger: true })
  await Promise.all([start(0, 'a', a), start(1, 'b', b)])

  // 400 kB a second in each direction, so the megabytes of messages in the snapshot take over 10 s.
  const proxy = createServer((near) => {
    const far = dial(ports[3], '127.0.0.1')
    throttle(near, far)
    throttle(far, near)
  }).listen(ports[2], '127.0.0.1')
  await once(proxy, 'listening')
  onTestFinished(() => void proxy.close())
  const joined = start(3, 'c', proxied)
  const added = await fenbu('cluster', 'add', proxied, '--url', b)
  expect(added.exitCode, added.stderr).toBe(0)
  await joined
  const { groups } = await askServer(b, { ask: 'report' })
  expect(groups.map(({ voters }) => voters.length)).toEqual([3, 3, 3, 3])
})

function throttle(from, to) {
  from.on('data', (chunk) => {
    to.write(chunk)
    from.pause()
    setTimeout(() => from.resume(), chunk.length / 400)
  })
  from.on('error', () => undefined).on('close', () => to.destroy())
}
