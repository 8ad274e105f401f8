import { test } from 'vitest'
import { effort, firstSeed } from '../effort.ts'
import { backUpUnderLoad } from './backup-under-load.ts'
import { range } from './backup-workload.ts'

const PROTOCOLS = ['raft', 'zab', 'paxos']
const clusters = PROTOCOLS.map((consensus) => ({ consensus, members: 3 }))
const seeds = range(firstSeed, firstSeed + Math.ceil(4 * effort))

test.each(seeds)('backups of a busy standalone server are restored whole, seed %i', (seed) =>
  backUpUnderLoad({ seed, targets: [...range(0, 7).map(() => ({})), ...clusters] }),
)

// A standalone server cannot take the key-value store of these backups.
test.each(PROTOCOLS.flatMap((source) => seeds.map((seed) => [source, seed])))(
  'backups of a busy %s cluster are restored whole, seed %i',
  (source, seed) => backUpUnderLoad({ seed, source, targets: [...clusters, { consensus: source }] }),
)
