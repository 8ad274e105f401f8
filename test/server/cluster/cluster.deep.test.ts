import { expect, test } from 'vitest'
import { canMakeHosts, loopbackHosts, namespaceHosts } from './processes/hosts.ts'
import { survives, TIMEOUT_MS } from './processes/survives.ts'

test.each(['raft', 'zab', 'paxos'])(
  'five %s servers on separate hosts lose no acknowledged write to kills, partitions and full disks (needs root)',
  async (consensus) => {
    expect(canMakeHosts(), 'run as root: it makes network namespaces').toBe(true)
    await survives(namespaceHosts(5), ['kill', 'stop', 'cut', 'cut'], ['full disk'], consensus)
  },
  TIMEOUT_MS,
)

test.each(['zab', 'paxos'])(
  'three %s servers that are killed and frozen lose nothing that was acknowledged, and their map is linearizable',
  async (consensus) => survives(await loopbackHosts(3), ['kill', 'stop'], ['older disk'], consensus),
  TIMEOUT_MS,
)
