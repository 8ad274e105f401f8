import { spawnSync } from 'node:child_process'
import { beforeAll, describe, expect, it } from 'vitest'

interface Counts {
  readonly types: number
  readonly instantiations: number
}

/** The compiler's own counts are the same in every run, where its time is that of the machine. */
describe('a service of 300 methods', () => {
  let counts: Readonly<Record<string, Counts>>
  let methods: number

  beforeAll(() => {
    const bench = spawnSync(process.execPath, ['bench/main.js', 'types', '--quick', '--json'], {
      encoding: 'utf8',
    })
    expect(bench.status, bench.stderr).toBe(0)
    ;({ counts, methods } = JSON.parse(bench.stdout) as {
      counts: Readonly<Record<string, Counts>>
      methods: number
    })
  })

  it('costs the compiler little more through a proxy than called directly', () => {
    const direct = counts['interface, called directly']!
    const proxied = counts['interface, through fenbu']!
    expect(methods).toBe(300)
    // Most of it is the search for methods in the type of each result.
    expect((proxied.types - direct.types) / methods).toBeLessThan(40)
    expect((proxied.instantiations - direct.instantiations) / methods).toBeLessThan(220)
  })

  it('costs the compiler no more than twice what its schemas cost with an interface written by hand', () => {
    const byHand = counts['schemas, interface by hand']!
    const defined = counts['schemas, defineService']!
    expect(defined.types / byHand.types).toBeLessThan(1.7)
    expect(defined.instantiations / byHand.instantiations).toBeLessThan(2)
  })
})
