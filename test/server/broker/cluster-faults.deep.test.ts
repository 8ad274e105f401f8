import { test } from 'vitest'
import { pick, seededRandom } from '../../../sim/simulator/index.ts'
import { effort, firstSeed } from '../../effort.ts'
import { FAULTS, survivesFaults } from './cluster-faults.ts'

const ROUNDS = Number(process.env['FENBU_ROUNDS'] ?? Math.ceil(200 * effort))

test(
  `a cluster loses and reorders no confirmed message in ${ROUNDS} random faults of leaders and followers`,
  async () => {
    const random = seededRandom(`${firstSeed}`)
    const faults = Array.from({ length: ROUNDS }, (_, round) => FAULTS[round] ?? pick(random, FAULTS))
    const { confirmed, duplicates } = await survivesFaults(faults)
    console.log(`${ROUNDS} rounds: ${confirmed} messages confirmed, ${duplicates} flagged duplicates`)
  },
  ROUNDS * 60_000,
)

test.each(['zab', 'paxos'])(
  'a cluster on %s loses and reorders no confirmed message in any of the faults',
  async (consensus) => {
    await survivesFaults(FAULTS, consensus)
  },
)
