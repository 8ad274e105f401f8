import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { defineConfig } from 'vitest/config'
import { globSync } from './scripts/glob.js'
import { bundledTests } from './test/bundle.ts'
import { compiledSource, POSTGRES_JS } from './test/compiled-source.js'
import { LongestFirst } from './test/longest-first.ts'
import { mutantOf, mutantPlugin } from './test/mutants/plugin.ts'

/** Export conditions under which `import 'fenbu'` loads the source. */
export const conditions: string[] = ['fenbu-src', 'node', 'default']

/**
 * Areas whose test files each get a process of their own. The files of all other areas share processes and loaded modules,
 * because loading takes longer than most of their tests; `test/setup.ts` and `test/isolation.test.ts` guard that.
 */
const ISOLATED = 'bench|by-hand|docs|lab|mutants|packaging|pages|production|shop'
const ASYNC_CONTEXT = 'test/platform/async-context/**/*.test.ts'

/** Also isolated: fake timers would capture the recurring timers that earlier files have left in a shared process. */
const FAKE_TIMERS = globSync(
  'test',
  (path) => path.endsWith('.test.ts') && readFileSync(path, 'utf8').includes('useFakeTimers'),
)

/** Tests of RPC that run a second time with in-process calls, which must behave like calls over a socket. */
const IN_PROCESS = [
  'ambient.long',
  'authorization',
  'cancellation',
  'deadline.long',
  'defined-error',
  'drain.long',
  'interceptors',
  'stream-ownership',
  'streams.long',
]

/** Run after all others: they create network interfaces, which makes Chromium abort its page loads. */
const NETWORK_NAMESPACES = 'test/server/cluster/cluster.deep.test.ts'

/** Their tests mostly wait, so more of them run at once. A process fixes its concurrency when it runs its first file. */
const CONDITIONS = [
  'test/platform/engines/conditions/conditions.*.test.ts',
  'test/conditions/cancellation/*.test.ts',
  'test/conditions/closing/*.test.ts',
  'test/conditions/reentry/*.test.ts',
]
const VANISHED = 'test/conditions/vanished/table.deep.test.ts'

/** Only a test that hangs takes this long, also on a busy machine. */
const TIMEOUT_MS = 240_000

/** Simulations are CPU-bound, and run faster as one bundle. */
const BUNDLED = /\.sim(\.long|\.deep)?\.test\.ts$/

/**
 * Most code of an integration test runs too briefly to repay its optimisation, so V8 waits ten times as long before it optimises
 * a function. That would slow the many quick and slower simulations. The V8 of a later Node does not have this flag.
 */
const V8_FLAGS = process.versions.node.startsWith('20.') ? ['--interrupt-budget=700000'] : []

/** `scripts/test.js` runs the quick and the slower files with this reporter. */
const IS_UNIT_RUN = process.argv.includes('--reporter=minimal')

/** Id of a mutant to apply to the source. */
const MUTANT = process.env['FENBU_MUTANT']

export default defineConfig({
  plugins: [
    bundledTests({
      files: MUTANT ? /\.test\.ts$/ : BUNDLED,
      sourcemap: true,
      plugins: MUTANT ? [mutantPlugin(mutantOf(MUTANT))] : [],
    }),
    process.env['FENBU_COMPILED'] && compiledSource(),
  ],
  resolve: { conditions, alias: [{ find: /^postgres$/, replacement: POSTGRES_JS }] },
  ssr: { resolve: { conditions } },
  test: {
    projects: [
      {
        extends: true,
        test: {
          name: 'shared',
          include: [
            `test/!(${ISOLATED})/**/*.test.ts`,
            ...[NETWORK_NAMESPACES, ...CONDITIONS, VANISHED, ASYNC_CONTEXT, ...FAKE_TIMERS].map(
              (path) => `!${path}`,
            ),
          ],
          isolate: false,
        },
      },
      {
        extends: true,
        test: {
          name: 'isolated',
          include: ['test/*.test.ts', `test/@(${ISOLATED})/**/*.test.ts`, ASYNC_CONTEXT, ...FAKE_TIMERS],
        },
      },
      {
        extends: true,
        test: {
          name: 'in-process',
          include: IN_PROCESS.map((name) => `test/rpc/${name}.test.ts`),
          isolate: false,
          provide: { inProcess: true },
        },
      },
      { extends: true, test: { name: 'conditions', include: CONDITIONS, maxConcurrency: 9 } },
      { extends: true, test: { name: 'vanished', include: [VANISHED], maxConcurrency: 40 } },
      {
        extends: true,
        test: { name: 'namespaces', include: [NETWORK_NAMESPACES], sequence: { groupOrder: 1 } },
      },
    ],
    sequence: { sequencer: LongestFirst },
    exclude: ['**/node_modules/**'],
    globalSetup: ['test/interop/engine-pool.ts'],
    setupFiles: ['test/setup.ts'],
    // Not threads: the tests of hostile peers measure the memory of their process.
    pool: 'forks',
    // Many tests cause a process warning on purpose, and Node prints those whatever the reporter is.
    execArgv: IS_UNIT_RUN ? ['--no-warnings'] : V8_FLAGS,
    experimental: { fsModuleCache: true },
    maxWorkers: availableParallelism(),
    testTimeout: TIMEOUT_MS,
    hookTimeout: TIMEOUT_MS,
    expect: { poll: { timeout: TIMEOUT_MS / 4, interval: 20 } },
  },
})
