// Three members run as the Kubernetes manifests describe, each on its own host, behind a balancer. scenario.ts injects the
// faults; this file checks what the applications saw.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { checkLinearizability, fencedLock, mapEntry } from '../../../../sim/simulator/index.ts'
import { bundleInto } from '../../../bundle.ts'
import { checkHistory } from '../../broker/history/checker.ts'

/** It keeps the bundled scenario and the result of the last run. */
const FOLDER = resolve('.fenbu/several-hosts')
/** Each wait of the scenario has a limit of its own. */
const TIMEOUT_MS = 1_800_000
/** The end of this process ends the PID namespace, and with it all processes, mounts, files and interfaces of the scenario. */
const IN_NAMESPACES = ['--pdeathsig=KILL', 'unshare', '--net', '--pid', '--mount-proc', '--kill-child']

let scenario: ReturnType<typeof spawn>
let result: { histories: object; status: string; log: string[] }

beforeAll(async () => {
  const options = { sourcemap: true, plugins: [] }
  const program = await bundleInto(FOLDER, join(import.meta.dirname, 'scenario.ts'), options)
  scenario = spawn('setpriv', [...IN_NAMESPACES, process.execPath, '--enable-source-maps', program])
  const [output, errors, [code]] = await Promise.all([
    text(scenario.stdout),
    text(scenario.stderr),
    once(scenario, 'close'),
  ])
  expect(code, `the scenario, which needs root, has failed:\n${errors}`).toBe(0)
  writeFileSync(join(FOLDER, 'result.json'), output)
  result = JSON.parse(output)
}, TIMEOUT_MS)

afterAll(() => void scenario?.kill('SIGKILL'))

test('a CP data set is linearizable under each fault', () => {
  for (const [fault, { map }] of Object.entries(result.histories))
    expect(checkLinearizability(map, mapEntry), fault).toEqual({ verdict: 'legal' })
})

test('an AP data set ends with every acknowledged element on all members, and with no refused one', () => {
  for (const [fault, { set }] of Object.entries(result.histories)) {
    const withOutcome = (outcome) => Object.keys(set.outcomes).filter((one) => set.outcomes[one] === outcome)
    expect(set.replicas).toHaveLength(3)
    for (const replica of set.replicas) {
      const certain = replica.filter((element) => set.outcomes[element] !== 'unknown')
      expect(certain.sort(), fault).toEqual(withOutcome('executed').sort())
    }
  }
})

test('a lock has one holder at a time, with rising fencing tokens', () => {
  for (const [fault, { locks }] of Object.entries(result.histories))
    expect(checkLinearizability(locks, fencedLock), fault).toEqual({ verdict: 'legal' })
})

test('an ordered queue loses and reorders no confirmed message, and flags its duplicates', () => {
  for (const [fault, { queue }] of Object.entries(result.histories))
    expect(checkHistory(queue, 0), fault).toEqual([])
})

test('the documented command shows three voters after a member with a lost volume was replaced', () => {
  expect(result.status.match(/fenbu-\d\.fenbu-members:7430\tyes\t/g)).toHaveLength(3)
})

test('no member logs an error, or warns about the modes of its volumes', () => {
  expect(result.log.filter((line) => JSON.parse(line).level === 'error' || line.includes('chmod'))).toEqual(
    [],
  )
})
