import { expect, test } from 'vitest'
import { canMakeHosts, namespaceHosts } from './processes/hosts.ts'
import { survives, TIMEOUT_MS } from './processes/survives.ts'

test(
  'five servers on separate hosts lose no acknowledged write to kills, partitions and full disks (needs root)',
  async () => {
    expect(canMakeHosts(), 'run as root: it makes network namespaces').toBe(true)
    await survives(namespaceHosts(5), ['kill', 'stop', 'cut', 'cut'], ['full disk'])
  },
  TIMEOUT_MS,
)
