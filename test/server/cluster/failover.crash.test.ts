import { afterAll, beforeAll, describe, test } from 'vitest'
import { connect } from '../../../src/kv/index.ts'
import { effort, repeatsInDeepRun } from '../../effort.ts'
import { ClusterProcesses } from './processes/cluster-processes.ts'
import { expectFailover, type RegisterClient } from './processes/failover.ts'
import { loopbackHosts } from './processes/hosts.ts'

const register: RegisterClient = {
  group: 'kv',
  open(addresses) {
    const map = connect(`fenbu://${addresses}`)
    return {
      write: (value) => map.put('register', Uint8Array.of(value), { timeoutMs: 20_000 }),
      read: async () => (await map.get('register'))?.value[0],
      close: () => map.close(),
    }
  },
}

const CASES = [
  ['SIGKILL', 'survivor'],
  ['SIGSTOP', 'victim'],
  ['SIGKILL', 'victim'],
  ['SIGSTOP', 'survivor'],
] as const

// In the gate, `server/consensus.long` and `protocols/consensus/fail-over.sim` replace the leaders of the other two.
describe.each(['raft', ...repeatsInDeepRun('zab', 'paxos')])('on %s', (consensus) => {
  let cluster: ClusterProcesses
  beforeAll(async () => {
    cluster = await ClusterProcesses.start(await loopbackHosts(3), ['--consensus', consensus])
  })
  afterAll(() => cluster.close())

  test.each(CASES)('writes resume after the leader gets %s, for a client of the %s', async (signal, side) => {
    for (let round = 0; round < 4 * effort; round++) await expectFailover(cluster, register, signal, side)
  })
})
