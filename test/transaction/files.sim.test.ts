import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { between, pick } from '../../sim/simulator/index.ts'
import { effort } from '../effort.ts'
import { FAULTS, VirtualBank } from './virtual-bank.ts'

/** A run takes a second, so these are few, and the same each time; `FENBU_SEED` and `FENBU_SEEDS` try others. */
const FIRST_SEED = Number(process.env['FENBU_SEED'] ?? 1)
const SEEDS = Array.from({ length: Math.ceil(3 * effort) }, (_, at) => FIRST_SEED + at)
/** A run goes on until it has had so many of both. */
const FAULTS_MIN = 10
const SALES_MIN = 15
const ROUNDS_MAX = 300

it.each(SEEDS)(
  'sales are in both files or in none, and each is delivered once: FENBU_SEED=%i',
  async (seed) => {
    const folder = await mkdtemp(join(tmpdir(), 'fenbu-files-'))
    onTestFinished(() => rm(folder, { recursive: true }))
    const bank = new VirtualBank(folder, seed)
    onTestFinished(() => bank.close())
    await bank.open()
    for (let round = 0; round < FAULTS_MIN || bank.ids('left', 'sale').length < SALES_MIN; round++) {
      expect(round, 'something is sold').toBeLessThan(ROUNDS_MAX)
      await bank.runFor(between(bank.random, 100, 2_000))
      await bank.suffer(pick(bank.random, FAULTS))
    }

    bank.isSelling = false
    for (let round = 0; round < 3 || !bank.isAtRest; round++) {
      expect(round, 'all comes to an end').toBeLessThan(ROUNDS_MAX)
      // Events that a dead process was sending stay leased to it for a while.
      bank.time.jumpWall(round < 10 ? 20_000 : 0)
      await bank.runFor(1_000)
    }
    const sales = bank.ids('left', 'sale')
    expect(sales).toEqual([...new Set(sales)])
    expect(bank.ids('right', 'sale')).toEqual(sales)
    expect(bank.ids('right', 'delivery')).toEqual(sales)
    const untrue = [...bank.answers].filter(
      ([sale, answer]) => sales.includes(sale) !== (answer === 'committed'),
    )
    expect(untrue).toEqual([])
    expect(bank.surprises).toEqual([])
  },
)
