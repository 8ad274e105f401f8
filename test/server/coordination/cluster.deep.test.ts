import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../src/coordination/index.ts'
import { effort } from '../../effort.ts'
import { ClusterProcesses } from '../cluster/processes/cluster-processes.ts'
import { expectFailover, type RegisterClient } from '../cluster/processes/failover.ts'
import { loopbackHosts } from '../cluster/processes/hosts.ts'

const PYTHON = '/usr/bin/python3'
const WRITER = join(import.meta.dirname, '../../interop/kazoo/writer.py')

async function started(consensus = 'raft'): Promise<ClusterProcesses> {
  const cluster = await ClusterProcesses.start(await loopbackHosts(3), ['--consensus', consensus])
  onTestFinished(() => cluster.close())
  return cluster
}

const register: RegisterClient = {
  group: 'coordination',
  open(address) {
    const client = connect(`fenbu://${address}`)
    return {
      async write(value) {
        await client.ensure('/register')
        await client.set('/register', Uint8Array.of(value), { timeoutMs: 20_000 })
      },
      async read() {
        await client.sync('/register')
        return (await client.get('/register')).data[0]
      },
      close: () => client.close(),
    }
  },
}

test.each(['raft', 'zab', 'paxos'])(
  'writes resume after the leader was killed with -9, and after it was frozen, on %s',
  async (consensus) => {
    const cluster = await started(consensus)
    for (let round = 0; round < 4 * effort; round++) {
      await expectFailover(cluster, register, 'SIGKILL')
      await expectFailover(cluster, register, 'SIGSTOP')
    }
  },
)

test('kazoo keeps its session and all it wrote while one server after the other is killed and frozen', async () => {
  const cluster = await started()
  const writer = spawn(PYTHON, [WRITER, cluster.places.addresses.join()], {
    stdio: ['pipe', 'pipe', 'pipe'],
  })
  onTestFinished(() => void writer.kill())
  let said = ''
  for (const stream of [writer.stdout, writer.stderr])
    stream.on('data', (chunk: Buffer) => {
      said += chunk.toString()
    })
  await expect.poll(() => said, { timeout: 60_000 }).toContain('writing')
  for (let server = 0; server < cluster.count; server++) {
    await cluster.kill(server)
    await cluster.start(server)
    const isConnected = async () => {
      const { peers } = await cluster.report((server + 1) % cluster.count)
      return peers.find(({ address }) => address === cluster.places.addresses[server])?.connected
    }
    await expect.poll(isConnected, { interval: 100 }).toBe(true)
    cluster.signal(server, 'SIGSTOP')
    await expect.poll(isConnected, { interval: 100 }).toBe(false)
    cluster.signal(server, 'SIGCONT')
  }
  writer.stdin.end()
  const [code] = await once(writer, 'close')
  expect(code, said).toBe(0)
  expect(Number(/(\d+) made/.exec(said)?.[1])).toBeGreaterThan(0)
})
