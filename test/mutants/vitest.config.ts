// One Vitest project for each mutant and one for the control run, all in one process: starting Vitest takes longer than most
// of the tests. `scripts/mutants.js` passes the selection in FENBU_MUTANTS.
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { conditions } from '../../vitest.config.ts'
import { bundledTests } from '../bundle.ts'
import { MUTANTS } from './index.ts'
import type { Mutant } from './mutant.ts'
import { mutantPlugin, problemsOf } from './plugin.ts'
import { ROOT } from './root.ts'
import type { Selection } from './selection.ts'
import { SELF_TEST_MUTANTS } from './self-test/mutants.ts'

const { words = '', areas = [], ids = [], selfTest } = JSON.parse(process.env['FENBU_MUTANTS'] ?? '{}')

/** Time limit of a test with a mutant that hangs. Every such mutant costs this much. */
const HANG_TIMEOUT_MS = selfTest ? 1_000 : 20_000
/** Elsewhere a timeout proves nothing, so the limit leaves time to start real engines on a busy machine. */
const TIMEOUT_MS = selfTest ? 1_000 : 90_000
/** Simulations wait for nothing, but take long on a busy machine. */
const SIMULATION_TIMEOUT_MS = 300_000

const all = selfTest ? SELF_TEST_MUTANTS : MUTANTS
const wanted = all.filter(
  ({ id, file }) =>
    id.includes(words) &&
    (ids.length === 0 || ids.includes(id)) &&
    (areas.length === 0 || areas.includes(file.replace(/^src\//, '').split('/')[0])),
)
const problems = problemsOf(wanted)
if (problems.length > 0) throw new Error(problems.join('\n'))
if (wanted.length === 0 && words) throw new Error(`There is no mutant "${words}"`)
for (const id of ids)
  if (!wanted.some((mutant) => mutant.id === id)) throw new Error(`There is no mutant "${id}"`)

export default defineConfig({
  root: ROOT,
  test: {
    passWithNoTests: true,
    globalSetup: ['test/interop/engine-pool.ts'],
    projects: [
      project('control', undefined, selectionOf(wanted, false)),
      project('control of simulations', undefined, selectionOf(wanted, true), true),
      ...wanted.map((mutant) =>
        project(mutant.id, mutant, selectionOf([mutant], isSimulated(mutant)), isSimulated(mutant)),
      ),
    ],
  },
})

function project(
  name: string,
  mutant: Mutant | undefined,
  selection: Selection,
  isSimulation = false,
): TestProjectInlineConfiguration {
  const usualMs = mutant?.hangs ? HANG_TIMEOUT_MS : TIMEOUT_MS
  const timeoutMs = isSimulation ? SIMULATION_TIMEOUT_MS : usualMs
  return {
    root: ROOT,
    plugins: [
      bundledTests({
        files: /\.(test|fixture)\.ts$/,
        sourcemap: !mutant,
        plugins: mutant ? [mutantPlugin(mutant)] : [],
      }),
    ],
    resolve: { conditions },
    ssr: { resolve: { conditions } },
    test: {
      name,
      experimental: { fsModuleCache: true },
      include: Object.keys(selection),
      setupFiles: ['test/mutants/selection.ts'],
      // Not threads: a mutant can make V8 abort, which would end the whole run.
      pool: 'forks',
      testTimeout: timeoutMs,
      hookTimeout: timeoutMs,
      expect: { poll: { timeout: HANG_TIMEOUT_MS / 2, interval: 10 } },
      env: { FENBU_SEEDS: '1', FENBU_FIRST_SEED: '1' },
      provide: { selection, mutant: mutant ? { why: mutant.why, hangs: mutant.hangs === true } : null },
    },
  }
}

function isSimulated({ tests }: Mutant): boolean {
  return tests.some((test) => test.includes('.sim.'))
}

function selectionOf(mutants: readonly Mutant[], simulated: boolean): Selection {
  const selection: Record<string, string[]> = {}
  for (const { tests, title } of mutants.filter((mutant) => isSimulated(mutant) === simulated))
    for (const test of tests) {
      selection[test] ??= []
      selection[test].push(title ?? '')
    }
  return selection
}
