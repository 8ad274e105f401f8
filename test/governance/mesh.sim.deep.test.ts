import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { SCENARIOS, type ScenarioRow } from '../../sim/models/index.ts'
import { effort } from '../effort.ts'

const page = readFileSync('docs/internals/governance.md', 'utf8')

function ran(scenario: string, policy: string): { row: ScenarioRow; of: (column: string) => number } {
  const found = SCENARIOS.find(({ name }) => name === scenario)!
  const { row } = found.run(policy)
  return { row, of: (column) => Number.parseFloat(row[found.columns.indexOf(column)]!) }
}

describe('the simulated mesh', () => {
  it('has less than half the tail latency with p2c than with round robin when one instance is slow', () => {
    const inTurn = ran('one slow instance', 'round-robin')
    const byLatency = ran('one slow instance', 'p2c')
    expect(byLatency.of('p99 ms')).toBeLessThan(inTurn.of('p99 ms') / 2)
    expect(byLatency.of('calls to the slow one')).toBeLessThan(1)
    expect(page).toContain(`| ${byLatency.row.join(' | ')} |`)
    expect(page).toContain(`| ${inTurn.row.join(' | ')} |`)
  })

  it('has the goodput that the page states for the defaults under twice the load', () => {
    const { row } = ran('twice the load', 'defaults')
    expect(page).toContain(`| ${row.join(' | ')} |`)
    expect(Number.parseFloat(row[1])).toBeGreaterThan(80)
  })

  it('keeps at least 90 % of its capacity as goodput under twice the load with a low adaptive limit', () => {
    const { row, of } = ran('twice the load', 'providers with adaptive: {}')
    expect(of('goodput of capacity')).toBeGreaterThanOrEqual(90)
    expect(page).toContain(`| ${row.join(' | ')} |`)
  })

  it('amplifies a storm of retries by no more than the budget', () => {
    const { row, of } = ran('total outage', 'two retries within the budget')
    expect(of('attempts per call')).toBeLessThanOrEqual(of('the budget allows'))
    expect(page).toContain(`| ${row.join(' | ')} |`)
  })

  it('ejects an instance that only fails within seconds', () => {
    const { row, of } = ran('one instance answers with failures', 'defaults')
    expect(of('half of the clients ejected it after')).toBeLessThanOrEqual(5)
    expect(of('all after')).toBeLessThanOrEqual(10)
    expect(of('failed calls from then on')).toBeLessThan(0.1)
    expect(page).toContain(`| ${row.join(' | ')} |`)
  })

  // Some seconds of a processor for each policy.
  if (effort >= 1)
    it('answers nearly all calls of hundreds of clients while a fifth of the servers are slow, fail or flap', () => {
      const { policies } = SCENARIOS.find(({ name }) => name === 'mixed faults')!
      const answered = policies.map((policy) => {
        const { row, of } = ran('mixed faults', policy)
        expect(page).toContain(`| ${row.join(' | ')} |`)
        return of('answered')
      })
      expect(answered.at(-1)).toBeGreaterThan(98)
      expect(Math.max(...answered.slice(0, -1))).toBeLessThan(95)
    })

  it('is on the page with every policy that it compares', () => {
    for (const { name, policies } of SCENARIOS) {
      const table = page.slice(page.indexOf(`<!-- mesh: ${name} -->`)).split('<!-- end -->')[0]
      for (const policy of policies) expect(table).toContain(`| ${policy} |`)
    }
  })
})
