import { defineConfig } from 'vitest/config'
import { joinedTests } from './test/joined.ts'
import { mutantPlugin } from './test/mutants/plugin.ts'

/** Tests load this package's own sources. */
export const conditions: string[] = ['fenbu-src', 'node', 'default']

/**
 * All other areas share the modules that they load with the files before them: loading them took longer than most of their
 * tests. Nothing in them may leave anything behind, nor add hooks while it is loaded.
 */
const ALONE = 'bench|by-hand|docs|lab|mutants|packaging|pages|shop'

/** It changes how the fixture of RPC calls, for good, and loads other test files once more. */
const IN_PROCESS = 'test/app/in-process-semantics.test.ts'

/**
 * After all others. They time elections, which a busy machine delays; and they make network interfaces, at which Chromium
 * drops what it is loading.
 */
const CLUSTERS = ['test/cluster/*.interop.test.ts', 'test/coordination/cluster.interop.test.ts']

/** For what must come, however late; a test says itself when something must come soon. */
const PATIENCE_MS = 240_000

/** They spend their time in our own code, which is faster when it is joined. */
const COMPUTING = /\.sim\.test\.ts$/

/** The id of one with which the tests are run. */
const MUTANT = process.env['FENBU_MUTANT']

export default defineConfig({
  plugins: [
    joinedTests({
      files: MUTANT ? /\.test\.ts$/ : COMPUTING,
      sourcemap: true,
      plugins: MUTANT ? [mutantPlugin(MUTANT)] : [],
    }),
  ],
  resolve: { conditions },
  ssr: { resolve: { conditions } },
  test: {
    projects: [
      {
        extends: true,
        test: {
          name: 'sharing',

          // Not `exclude`, which would replace that of the command line.
          include: [
            `test/!(${ALONE})/**/*.test.ts`,
            ...[...CLUSTERS, IN_PROCESS].map((files) => `!${files}`),
          ],
          isolate: false,
        },
      },
      {
        extends: true,
        test: { name: 'alone', include: ['test/*.test.ts', `test/@(${ALONE})/**/*.test.ts`, IN_PROCESS] },
      },
      { extends: true, test: { name: 'clusters', include: CLUSTERS, sequence: { groupOrder: 1 } } },
    ],
    globalSetup: ['test/interop/engine-pool.ts'],
    setupFiles: ['test/seed-properties.ts'],
    // Not threads: tests of hostile peers measure the memory of their process, which must be theirs alone.
    pool: 'forks',
    // What was transformed once is not transformed again in the next run.
    experimental: { fsModuleCache: true },
    // Many tests wait for processes of their own more than they compute.
    maxWorkers: 4,
    // Only what hangs takes as long as this, on a machine however busy.
    testTimeout: PATIENCE_MS,
    hookTimeout: PATIENCE_MS,
    expect: { poll: { timeout: PATIENCE_MS / 4, interval: 10 } },
  },
})
