import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { conditions } from '../../vitest.config.ts'
import { joinedTests } from '../joined.ts'
import { MUTANTS } from './index.ts'
import type { Mutant } from './mutant.ts'
import { mutantPlugin, problemsOf } from './plugin.ts'
import { ROOT } from './root.ts'
import type { Selection } from './selection.ts'

// One project per mutant, each with that one change in its sources, and one without any: all in one process, since
// starting Vitest takes longer than most of the tests. FENBU_MUTANTS takes only the mutants whose id holds it.

/** Many tests notice a mutant because something never comes. */
const WAIT_MS = 12_000
/** Simulations wait for nothing: on a busy machine they take long, and that is no proof that they have noticed anything. */
const COMPUTING_MS = 300_000

const problems = problemsOf(MUTANTS)
if (problems.length > 0) throw new Error(problems.join('\n'))
const wanted = MUTANTS.filter(({ id }) => id.includes(process.env['FENBU_MUTANTS'] ?? ''))
if (wanted.length === 0) throw new Error(`there is no mutant "${process.env['FENBU_MUTANTS']}"`)

export default defineConfig({
  test: {
    projects: [
      project('unchanged', undefined, selectionOf(wanted)),
      ...wanted.map((mutant) => project(mutant.id, mutant, selectionOf([mutant]))),
    ],
  },
})

function project(
  name: string,
  mutant: Mutant | undefined,
  selection: Selection,
): TestProjectInlineConfiguration {
  return {
    root: ROOT,
    plugins: [
      joinedTests({
        files: /\.test\.ts$/,
        sourcemap: !mutant,
        plugins: mutant ? [mutantPlugin(mutant.id)] : [],
      }),
    ],
    resolve: { conditions },
    ssr: { resolve: { conditions } },
    test: {
      name,
      experimental: { fsModuleCache: true },
      include: Object.keys(selection),
      setupFiles: ['test/mutants/selection.ts'],
      pool: 'threads',
      testTimeout: mutant && !mutant.tests.every(isSimulation) ? WAIT_MS : COMPUTING_MS,
      hookTimeout: mutant ? WAIT_MS : COMPUTING_MS,
      expect: { poll: { timeout: mutant ? 4_000 : 30_000, interval: 10 } },
      // A mutant is caught within the first seeds, or by what all of them together must have seen.
      env: { FENBU_SEEDS: mutant ? '1' : '0.4', FENBU_FIRST_SEED: '1' },
      provide: { selection, why: mutant?.why ?? '' },
    },
  }
}

function isSimulation(test: string): boolean {
  return test.endsWith('.sim.test.ts')
}

function selectionOf(mutants: readonly Mutant[]): Selection {
  const selection: Record<string, string[]> = {}
  for (const { tests, title } of mutants)
    for (const test of tests) {
      selection[test] ??= []
      selection[test].push(title ?? '')
    }
  return selection
}
