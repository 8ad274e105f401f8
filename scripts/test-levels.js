// Assigns each test file to a level by its suffix, and runs a list of files. CONTRIBUTING.md describes the levels.
import { spawnSync } from 'node:child_process'
import { globSync } from './glob.js'

/** The test files of a level: `unit`, `integration` or `deep`. */
export function testFiles(level) {
  return globSync('test', (path) => path.endsWith('.test.ts') && levelOf(path) === level)
}

/** Runs Vitest, writes the summary `.fenbu/tests/<name>.json`, and returns true if no test failed. */
export function runTests(name, files, { options = [], env = {} } = {}) {
  const reporters = [
    '--reporter=default',
    '--reporter=./scripts/test-reporter.js',
    `--outputFile.summary=.fenbu/tests/${name}.json`,
  ]
  const args = ['node_modules/vitest/vitest.mjs', 'run', ...files, ...reporters, ...options]
  return spawnSync(process.execPath, args, { stdio: 'inherit', env: { ...process.env, ...env } }).status === 0
}

function levelOf(path) {
  if (path.endsWith('.deep.test.ts')) return 'deep'
  return /\.(interop|crash|long)\.test\.ts$/.test(path) ? 'integration' : 'unit'
}
